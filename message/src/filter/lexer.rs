//! Splits an expression into tokens.

use super::ast::Location;
use super::error::{ErrorKind, FilterError, Token};

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Lexeme {
    /// The name of a field, or a keyword. The parser knows which, by its position.
    Name(String),
    Integer(i128),
    Float(f64),
    Text(String),
    Parameter(usize),
    Symbol(&'static str),
    End,
}

#[derive(Clone, Debug)]
pub(super) struct Located {
    pub lexeme: Lexeme,
    pub location: Location,
}

/// The operators. Longer ones come first, so that `<=` is not read as `<`.
const SYMBOLS: [&str; 13] = ["<>", "!=", "<=", ">=", "=", "<", ">", "(", ")", "[", "]", ",", "."];

/// All tokens of an expression. The last one is `End`.
pub(super) fn tokens(expression: &str) -> Result<Vec<Located>, FilterError> {
    let mut lexer = Lexer { rest: expression, column: 1 };
    let mut tokens = Vec::new();
    loop {
        let located = lexer.next()?;
        let ended = located.lexeme == Lexeme::End;
        tokens.push(located);
        if ended {
            return Ok(tokens);
        }
    }
}

struct Lexer<'a> {
    rest: &'a str,
    column: usize,
}

type LexResult = Result<Lexeme, ErrorKind>;

impl<'a> Lexer<'a> {
    fn next(&mut self) -> Result<Located, FilterError> {
        let blank = self.rest.len() - self.rest.trim_start().len();
        self.consume(blank);
        let column = self.column;
        let start = self.rest;
        let read = self.read();
        // `read` has removed the token from `rest`, even if it was an error.
        let taken = &start[..start.len() - self.rest.len()];
        let location = Location { column, token: Token((!taken.is_empty()).then(|| taken.to_owned())) };
        read.map_err(|kind| location.error(kind)).map(|lexeme| Located { lexeme, location })
    }

    fn read(&mut self) -> LexResult {
        let Some(first) = self.rest.chars().next() else { return Ok(Lexeme::End) };
        let mut following = self.rest.chars().skip(1);
        let second = following.next().unwrap_or(' ');
        let third = following.next().unwrap_or(' ');
        let starts_number = match first {
            '+' | '-' => second.is_ascii_digit() || (second == '.' && third.is_ascii_digit()),
            '.' => second.is_ascii_digit(),
            _ => first.is_ascii_digit(),
        };
        match first {
            _ if starts_number => self.number(),
            '\'' | '`' => self.text(),
            '%' => self.parameter(),
            _ if first.is_ascii_alphabetic() || first == '_' => Ok(Lexeme::Name(self.word().to_owned())),
            _ => self.symbol(first),
        }
    }

    /// Takes `bytes` bytes, which must end between two characters.
    fn consume(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        self.column += taken.chars().count();
        self.rest = rest;
        taken
    }

    fn consume_while(&mut self, mut belongs: impl FnMut(char) -> bool) -> &'a str {
        let end = self.rest.find(|c| !belongs(c)).unwrap_or(self.rest.len());
        self.consume(end)
    }

    fn word(&mut self) -> &'a str {
        self.consume_while(|c| c.is_ascii_alphanumeric() || c == '_')
    }

    fn symbol(&mut self, first: char) -> LexResult {
        match SYMBOLS.iter().find(|symbol| self.rest.starts_with(**symbol)) {
            Some(symbol) => {
                self.consume(symbol.len());
                Ok(Lexeme::Symbol(symbol))
            }
            None => {
                self.consume(first.len_utf8());
                Err(ErrorKind::Character)
            }
        }
    }

    fn parameter(&mut self) -> LexResult {
        self.consume(1);
        let index = self.word();
        let digits = !index.is_empty() && index.len() <= 2 && index.bytes().all(|b| b.is_ascii_digit());
        match index.parse() {
            Ok(index) if digits => Ok(Lexeme::Parameter(index)),
            _ => Err(ErrorKind::ParameterName),
        }
    }

    /// Reads a number. Consumes all characters that could belong to one, so that `12abc` is one wrong number and not
    /// two tokens.
    fn number(&mut self) -> LexResult {
        let mut previous = ' ';
        let text = self.consume_while(|c| {
            // A sign is allowed at the start (where `previous` is still a space), and in an exponent.
            let sign = matches!(c, '+' | '-') && matches!(previous, ' ' | 'e' | 'E');
            previous = c;
            sign || c.is_ascii_alphanumeric() || matches!(c, '.' | '_')
        });
        let (sign, magnitude) = match text.as_bytes()[0] {
            b'-' => (-1, &text[1..]),
            b'+' => (1, &text[1..]),
            _ => (1, text),
        };
        if let Some(digits) = magnitude.strip_prefix("0x").or_else(|| magnitude.strip_prefix("0X")) {
            let bits = u64::from_str_radix(digits, 16).map_err(|_| ErrorKind::Number)?;
            return Ok(Lexeme::Integer(sign * i128::from(bits)));
        }
        if magnitude.bytes().all(|b| b.is_ascii_digit()) {
            // No field has more than 64 bits, so a larger number must be a mistake.
            return magnitude
                .parse::<u64>()
                .map(|n| Lexeme::Integer(sign * i128::from(n)))
                .map_err(|_| ErrorKind::Number);
        }
        // This never accepts "inf" or "nan": a token that begins with a letter does not get here, and `parse` refuses
        // "1inf".
        text.parse().ok().filter(|f: &f64| f.is_finite()).map(Lexeme::Float).ok_or(ErrorKind::Number)
    }

    /// Reads a quoted string, in which two quotes stand for one. As in DDS, the opening quote may be a backtick.
    fn text(&mut self) -> LexResult {
        self.consume(1);
        let mut text = String::new();
        loop {
            text.push_str(self.consume_while(|c| c != '\''));
            if self.rest.is_empty() {
                return Err(ErrorKind::OpenText);
            }
            self.consume(1);
            if !self.rest.starts_with('\'') {
                return Ok(Lexeme::Text(text));
            }
            text.push_str(self.consume(1));
        }
    }
}
