//! The errors of content filters.

use std::fmt;

use super::value::Type;

/// A filter cannot be compiled.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("content filter, column {column}, {token}: {kind}")]
pub struct FilterError {
    /// The position of the error in the expression, in characters, from 1.
    pub column: usize,
    /// The text at that position.
    pub token: Token,
    /// What is wrong.
    pub kind: ErrorKind,
}

/// A piece of an expression. `None` is its end.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Token(pub Option<String>);

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Some(text) => write!(f, "at \"{text}\""),
            None => f.write_str("at the end"),
        }
    }
}

/// What is wrong with a filter expression.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
pub enum ErrorKind {
    /// Another token was expected here.
    #[error("expected {0}")]
    Expected(&'static str),
    /// No token begins with this character.
    #[error("this character has no meaning here; put strings in single quotes")]
    Character,
    /// A text has no closing quote.
    #[error("the text has no closing quote (')")]
    OpenText,
    /// A number is malformed or too large.
    #[error("this number is malformed or too large")]
    Number,
    /// The number of a parameter is missing, or larger than 99.
    #[error("parameters go from %0 to %99")]
    ParameterName,
    /// A parameter has no value.
    #[error("the parameter has no value: {given} given, counted from %0")]
    ParameterMissing {
        /// How many values were given.
        given: usize,
    },
    /// The value of a parameter is not a literal.
    #[error("the value of the parameter is \"{0}\", which is not a literal; a text needs its own single quotes: '{0}'")]
    ParameterValue(String),
    /// There are more values than an expression may have parameters.
    #[error("{0} parameter values given, 100 are allowed")]
    TooManyParameters(usize),
    /// The message type has no such field, or the field is not a single value.
    #[error("{0}")]
    Field(String),
    /// The two values cannot be compared.
    #[error("cannot compare {0} with {1}")]
    Types(Type, Type),
    /// A character field is compared with a text that is not exactly one character.
    #[error("a character field is compared with a text of exactly one character, or with its code")]
    OneCharacter,
    /// LIKE is used on a field that is not a text.
    #[error("LIKE needs a field that is a text, not {0}")]
    LikeOf(Type),
    /// LIKE has no pattern.
    #[error("LIKE needs a pattern in single quotes, or a parameter that is one")]
    Pattern,
    /// A predicate compares no field.
    #[error(
        "expected a field: BETWEEN and IN need a field on their left, and a comparison needs one on at least one side"
    )]
    NoField,
    /// Parentheses or NOTs are nested too deeply.
    #[error("nested more than {0} deep")]
    TooDeep(usize),
}
