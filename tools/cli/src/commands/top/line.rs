//! A line and its colour.

use crossterm::style::{Attribute, Color, SetAttribute, SetForegroundColor};

/// The colour of a line, by its meaning.
#[derive(Copy, Clone, Debug, PartialEq, Eq)]
pub enum Tone {
    Plain,
    Heading,
    /// A problem: messages do not arrive.
    Bad,
    /// A warning: something may become a problem.
    Watch,
    /// A topic or node without traffic, or a hint.
    Faint,
}

#[derive(Clone, Debug)]
pub struct Line {
    pub text: String,
    pub tone: Tone,
}

impl Line {
    pub fn new(text: impl Into<String>, tone: Tone) -> Line {
        Line { text: text.into(), tone }
    }

    /// The text with the escape sequences for its tone. With `NO_COLOR`, problems are only bold.
    pub fn coloured(&self) -> String {
        let colours = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        let colour = |colour: Color| if colours { SetForegroundColor(colour).to_string() } else { String::new() };
        let bold = SetAttribute(Attribute::Bold).to_string();
        let begin = match self.tone {
            Tone::Plain => return self.text.clone(),
            Tone::Heading => bold,
            Tone::Bad => colour(Color::Red) + &bold,
            Tone::Watch => colour(Color::Yellow),
            Tone::Faint => SetAttribute(Attribute::Dim).to_string(),
        };
        format!("{begin}{}{}", self.text, SetAttribute(Attribute::Reset))
    }
}
