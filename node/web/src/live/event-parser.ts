/** One server-sent event. Holm sends an `id` without `data` at the start of a stream. */
export interface Frame {
  id?: string;
  event?: string;
  data?: string;
}

/** Returns a function that takes the stream's text in pieces of any size, and returns the completed frames. */
export function frameParser(): (text: string) => Frame[] {
  let rest = '';
  return (text) => {
    const blocks = (rest + text).split('\n\n');
    rest = blocks.pop() ?? '';
    return blocks.map(parseFrame).filter((frame) => Object.keys(frame).length > 0);
  };
}

function parseFrame(block: string): Frame {
  const frame: Frame = {};
  for (const line of block.split('\n')) {
    const [, name, value = ''] = /^(id|event|data): ?(.*)$/s.exec(line) ?? [];
    if (name === 'data') frame.data = frame.data === undefined ? value : `${frame.data}\n${value}`;
    else if (name === 'id' || name === 'event') frame[name] = value;
  }
  return frame;
}
