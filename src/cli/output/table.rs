//! Draws a table within the width of a terminal, without ever splitting a name or an address.

use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width, presets};

use super::painted_text;

/// The spaces that a column has around its text.
const PADDING: usize = 2;
/// A cell that marks the first line of each row, until the row's title is put there.
const MARK: &str = ">";

/// Draws rows, of which the first has the headers.
///
/// If their words do not fit side by side, the cell of the widest column gets a line of its own above each row.
pub(super) fn draw(rows: &[Vec<String>], width: Option<u16>) -> String {
    let needed = longest_words(rows);
    let fits = width.is_none_or(|width| needed.iter().sum::<usize>() <= width.into());
    let widest = (0..needed.len()).rev().max_by_key(|index| needed[*index]);
    let Some(widest) = widest.filter(|_| !fits && needed.len() > 1) else { return lines(rows, width).concat() };
    let mut titles = Vec::new();
    let mut rest = rows.to_vec();
    for row in &mut rest {
        titles.push(if widest < row.len() { row.remove(widest) } else { String::new() });
        row.insert(0, MARK.to_owned());
    }
    let mut titles = titles.into_iter();
    let mut text = String::new();
    for line in lines(&rest, width) {
        match line.strip_prefix(&format!(" {MARK}")) {
            Some(cells) => text.extend([" ", &titles.next().unwrap_or_default(), "\n  ", cells]),
            None => text.push_str(&line),
        }
    }
    text
}

/// Returns the width that each column needs for its longest word.
fn longest_words(rows: &[Vec<String>]) -> Vec<usize> {
    let longest = |cell: &String| painted_text(cell).unwrap_or(cell).split(' ').map(|word| word.chars().count()).max();
    let columns = 0..rows.first().map_or(0, Vec::len);
    columns.map(|index| rows.iter().filter_map(|row| longest(row.get(index)?)).max().unwrap_or(0) + PADDING).collect()
}

fn lines(rows: &[Vec<String>], width: Option<u16>) -> Vec<String> {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    if let Some(width) = width {
        table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    }
    table.add_rows(rows.to_vec());
    for (column, needed) in table.column_iter_mut().zip(longest_words(rows)) {
        column.set_constraint(ColumnConstraint::LowerBoundary(Width::Fixed(needed.try_into().unwrap_or(u16::MAX))));
    }
    table.lines().map(|line| line.trim_end().to_owned() + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const NAME: &str = "checkout.shop.galactic.svc.ap-northeast-1.example.com";

    fn drawn(rows: &[&[&str]]) -> String {
        let rows: Vec<Vec<_>> = rows.iter().map(|row| row.iter().map(ToString::to_string).collect()).collect();
        let text = draw(&rows, Some(80));
        assert!(text.lines().all(|line| line.len() <= 80), "{text}");
        text
    }

    #[test]
    fn a_narrow_terminal_breaks_a_cell_only_between_words() {
        let why = "the cluster is unready and the grace period is over";
        let text = drawn(&[&["NAME", "WHY", "SOURCE"], &[NAME, why, "Service shop/checkout"]]);
        assert!(text.contains(NAME) && text.contains("shop/checkout") && text.lines().count() > 5, "{text}");
    }

    #[test]
    fn a_column_that_leaves_no_room_gets_lines_of_its_own() {
        let text = drawn(&[&["NAME", "BEFORE", "AFTER"], &[NAME, "ohio-1,ohio-2,tokyo-1", "ohio-2,tokyo-1"]]);
        let lines: Vec<_> = text.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
        assert_eq!(lines, ["NAME", "BEFORE AFTER", NAME, "ohio-1,ohio-2,tokyo-1 ohio-2,tokyo-1"]);
    }
}
