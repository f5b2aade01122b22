// Decides which row of the table shows which VM. Changing the text of a row takes half as long as creating a row.

export class RowKeys {
  private keys = new Map<string, number>();
  private choice = '';
  private next = 0;

  /**
   * Returns a key for each VM id. When the user changes the `choice` of filters and order, the existing rows are reused
   * from the top. Otherwise a row never changes its VM, because it may have the focus or be under the pointer.
   */
  assign(ids: string[], choice: string): number[] {
    const reused = choice === this.choice ? undefined : [...this.keys.values()];
    this.keys = new Map(ids.map((id, index) => [id, (reused ? reused[index] : this.keys.get(id)) ?? this.next++]));
    this.choice = choice;
    return [...this.keys.values()];
  }
}
