//! Draws a table within the width of a terminal, without ever splitting a name or an address.

use comfy_table::{ColumnConstraint, ContentArrangement, Table, Width, presets};

use super::painted_text;

/// The spaces that a column has around its text.
const PADDING: usize = 2;

/// Draws rows, of which the first has the headers. If their words do not fit side by side, each row becomes a paragraph.
pub(super) fn draw(rows: &[Vec<String>], width: Option<u16>) -> String {
    let needed = longest_words(rows);
    match (rows, width.map(usize::from)) {
        ([headers, rows @ ..], Some(width)) if needed.iter().sum::<usize>() > width => {
            rows.iter().map(|row| paragraph(headers, row, width)).collect()
        }
        _ => columns(rows, &needed, width),
    }
}

fn plain(cell: &str) -> &str {
    painted_text(cell).unwrap_or(cell)
}

/// Returns the width that each column needs for its longest word.
fn longest_words(rows: &[Vec<String>]) -> Vec<usize> {
    let longest = |cell: &String| plain(cell).split(' ').map(|word| word.chars().count()).max();
    let columns = 0..rows.first().map_or(0, Vec::len);
    columns.map(|index| rows.iter().filter_map(|row| longest(row.get(index)?)).max().unwrap_or(0) + PADDING).collect()
}

/// Puts the first cell on a line of its own, and fills further lines with the other cells and their headers.
fn paragraph(headers: &[String], row: &[String], width: usize) -> String {
    let mut text = row.first().cloned().unwrap_or_default();
    let mut used = width;
    for (header, cell) in headers.iter().zip(row).skip(1).filter(|(_, cell)| !matches!(plain(cell), "" | "-")) {
        let label = format!("  {}: ", plain(header).to_lowercase());
        let length = label.len() + plain(cell).chars().count();
        if used + length > width {
            text.push('\n');
            used = 0;
        }
        text.extend([&*label, cell]);
        used += length;
    }
    text + "\n"
}

fn columns(rows: &[Vec<String>], needed: &[usize], width: Option<u16>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    if let Some(width) = width {
        table.set_content_arrangement(ContentArrangement::Dynamic).set_width(width);
    }
    table.add_rows(rows.to_vec());
    for (column, needed) in table.column_iter_mut().zip(needed.iter().copied()) {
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
    fn a_row_that_cannot_fit_becomes_a_paragraph() {
        let text = drawn(&[&["NAME", "BEFORE", "TTL", "AFTER"], &[NAME, "frankfurt-production-1", "-", "tokyo-1"]]);
        assert_eq!(text, format!("{NAME}\n  before: frankfurt-production-1  after: tokyo-1\n"));
    }
}
