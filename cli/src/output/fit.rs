//! Fits text to a terminal: a table leaves out its least important columns, then long lines are broken between words
//! and continue below the beginning of their last column. In a pipe nothing is broken or left out.

use super::table::Table;

/// Least width of a last column that is broken.
const LAST_MIN: usize = 24;

/// The table without as many `spare` columns, taken in their order, as must go for it to fit `width`; and the names of
/// the removed columns.
pub fn narrowed<'a>(mut table: Table, spare: &[&'a str], width: usize) -> (Table, Vec<&'a str>) {
    let mut left_out = Vec::new();
    for column in spare {
        if table.width() <= width {
            break;
        }
        if table.remove(column) {
            left_out.push(*column);
        }
    }
    (table, left_out)
}

/// Breaks `text` between words into lines of at most `width` characters, as far as possible.
pub fn folded(text: &str, width: usize) -> String {
    text.split_inclusive('\n').map(|line| folded_line(line, width)).collect()
}

/// The lines of `text`, of which the first has at most `first` characters and the others `rest`. There is at least one. A word
/// is broken only if no line can hold it.
pub fn wrapped(text: &str, first: usize, rest: usize) -> Vec<String> {
    let (mut lines, mut line) = (Vec::new(), String::new());
    for word in text.split_whitespace() {
        let chars: Vec<char> = word.chars().collect();
        for piece in chars.chunks(if lines.is_empty() && line.is_empty() { first } else { rest }) {
            let width = if lines.is_empty() { first } else { rest };
            if !line.is_empty() && line.chars().count() + 1 + piece.len() > width {
                lines.push(std::mem::take(&mut line));
            }
            line.extend((!line.is_empty()).then_some(' '));
            line.extend(piece);
        }
    }
    lines.push(line);
    lines
}

fn folded_line(line: &str, width: usize) -> String {
    let length = line.trim_end_matches('\n').chars().count();
    let indent = last_column(line);
    if length <= width || indent + LAST_MIN > width {
        return line.to_owned();
    }
    let start = line.char_indices().nth(indent).map_or(line.len(), |(at, _)| at);
    let (mut text, mut column) = (line[..start].to_owned(), indent);
    for word in line[start..].split_whitespace() {
        let length = word.chars().count();
        if column > indent && column + 1 + length > width {
            text = text.trim_end().to_owned() + "\n" + &" ".repeat(indent);
            column = indent;
        }
        if column > indent {
            text.push(' ');
            column += 1;
        }
        text += word;
        column += length;
    }
    text + "\n"
}

/// The character at which the last column of a line begins: columns are two spaces or more apart.
fn last_column(line: &str) -> usize {
    let chars: Vec<char> = line.trim_end().chars().collect();
    let gap = chars.windows(3).rposition(|three| three[0] == ' ' && three[1] == ' ' && three[2] != ' ');
    gap.map_or(0, |gap| gap + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_last_column_goes_on_below_itself() {
        let text = "CHECK  RESULT  MESSAGE\nnodes  WRONG   n3: its API at 10.0.0.3:7460 does not answer\n";
        assert_eq!(
            folded(text, 40),
            "CHECK  RESULT  MESSAGE\n\
             nodes  WRONG   n3: its API at\n\
             \u{20}              10.0.0.3:7460 does not\n\
             \u{20}              answer\n"
        );
        assert_eq!(folded(text, 80), text);
    }

    #[test]
    fn a_sentence_is_broken_between_words() {
        assert_eq!(folded("one two three four five six seven\n", 24), "one two three four five\nsix seven\n");
    }

    #[test]
    fn a_narrow_table_leaves_out_its_spare_columns_first() {
        let mut table = Table::new(&["NAME", "HYPERVISOR", "VERSION"]);
        table.row(vec!["n1".into(), "cloud-hypervisor".into(), "0.1.0".into()]);
        let (table, left_out) = narrowed(table, &["HYPERVISOR", "VERSION"], 20);
        assert_eq!((table.render().as_str(), left_out), ("NAME  VERSION\nn1    0.1.0\n", vec!["HYPERVISOR"]));
    }
}
