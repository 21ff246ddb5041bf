//! What the user wants to see, and the keys that change it.

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};

#[derive(Copy, Clone, Debug, Default, PartialEq, Eq)]
pub enum Table {
    #[default]
    Topics,
    Nodes,
}

/// The order of a table.
#[derive(Copy, Clone, Debug, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum Sort {
    /// The most messages per second
    #[default]
    Busy,
    /// The most bytes per second, or the most memory
    Size,
    /// The names, from A to Z
    Name,
    /// The nodes whose processes use the most CPU time. Topics are sorted by name
    Cpu,
}

impl Sort {
    fn next(self) -> Sort {
        match self {
            Sort::Busy => Sort::Size,
            Sort::Size => Sort::Name,
            Sort::Name => Sort::Cpu,
            Sort::Cpu => Sort::Busy,
        }
    }

    pub fn word(self) -> &'static str {
        match self {
            Sort::Busy => "busiest",
            Sort::Size => "largest",
            Sort::Name => "name",
            Sort::Cpu => "CPU",
        }
    }
}

#[derive(Clone, Debug, Default)]
pub struct View {
    pub table: Table,
    pub sort: Sort,
    /// Only rows with this text in a name are shown.
    pub filter: String,
    /// The user is typing the filter.
    pub is_typing: bool,
    pub all: bool,
    /// How many rows are scrolled out at the top.
    pub scroll: usize,
}

/// What the program does after a key.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Next {
    Draw,
    Quit,
    /// Ctrl-Z: the process stops until `fg`.
    Suspend,
}

/// By how many rows Page Up and Page Down scroll.
const PAGE: usize = 10;

impl View {
    pub fn press(&mut self, key: KeyEvent) -> Next {
        if key.modifiers.contains(KeyModifiers::CONTROL) {
            return match key.code {
                KeyCode::Char('c' | 'd') => Next::Quit,
                KeyCode::Char('z') => Next::Suspend,
                _ => Next::Draw,
            };
        }
        if self.is_typing {
            self.type_filter(key.code);
            return Next::Draw;
        }
        match key.code {
            KeyCode::Char('q') => return Next::Quit,
            KeyCode::Tab | KeyCode::Char('n') => {
                self.table = if self.table == Table::Topics { Table::Nodes } else { Table::Topics };
                self.scroll = 0;
            }
            KeyCode::Char('s') => self.sort = self.sort.next(),
            KeyCode::Char('a') => self.all = !self.all,
            KeyCode::Char('/') => self.is_typing = true,
            KeyCode::Esc => self.filter.clear(),
            KeyCode::Down | KeyCode::Char('j') => self.scroll += 1,
            KeyCode::Up | KeyCode::Char('k') => self.scroll = self.scroll.saturating_sub(1),
            KeyCode::PageDown | KeyCode::Char(' ') => self.scroll += PAGE,
            KeyCode::PageUp => self.scroll = self.scroll.saturating_sub(PAGE),
            KeyCode::Home => self.scroll = 0,
            KeyCode::End => self.scroll = usize::MAX / 2,
            _ => {}
        }
        Next::Draw
    }

    fn type_filter(&mut self, key: KeyCode) {
        match key {
            KeyCode::Char(c) => self.filter.push(c),
            KeyCode::Backspace => {
                self.filter.pop();
            }
            KeyCode::Enter => self.is_typing = false,
            KeyCode::Esc => {
                self.filter.clear();
                self.is_typing = false;
            }
            _ => return,
        }
        self.scroll = 0;
    }

    /// Whether a row with these names is shown.
    pub fn matches_filter<'a>(&self, names: impl IntoIterator<Item = &'a str>) -> bool {
        let wanted = self.filter.to_lowercase();
        wanted.is_empty() || names.into_iter().any(|name| name.to_lowercase().contains(&wanted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn press(view: &mut View, keys: &str) -> Next {
        let press = |_, key| match key {
            '\n' => view.press(KeyCode::Enter.into()),
            '\x1b' => view.press(KeyCode::Esc.into()),
            key => view.press(KeyCode::Char(key).into()),
        };
        keys.chars().fold(Next::Draw, press)
    }

    #[test]
    fn keys_choose_table_order_and_filter() {
        let mut view = View::default();
        assert_eq!(press(&mut view, "ns/Scan\n"), Next::Draw);
        assert_eq!((view.table, view.sort, view.is_typing), (Table::Nodes, Sort::Size, false));
        assert!(view.matches_filter(["/a", "/robot/scan"].into_iter()) && !view.matches_filter(["/a"].into_iter()));
        press(&mut view, "\x1b");
        assert!(view.matches_filter(["/a"].into_iter()));
    }

    #[test]
    fn q_ends_it_unless_it_is_part_of_a_filter() {
        let mut view = View::default();
        assert_eq!(press(&mut view, "/q"), Next::Draw);
        assert_eq!(view.filter, "q");
        assert_eq!(view.press(KeyEvent::new(KeyCode::Char('c'), KeyModifiers::CONTROL)), Next::Quit);
        assert_eq!(press(&mut view, "\nq"), Next::Quit);
    }
}
