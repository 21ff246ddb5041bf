//! The syntax tree of a filter expression.

use super::error::{ErrorKind, FilterError, Token};
use crate::path::FieldPath;

/// A position in an expression, for error messages.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Location {
    /// The column, counted in characters from 1.
    pub column: usize,
    pub token: Token,
}

impl Location {
    pub fn error(&self, kind: ErrorKind) -> FilterError {
        FilterError { column: self.column, token: self.token.clone(), kind }
    }
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Literal {
    Bool(bool),
    Integer(i128),
    Float(f64),
    Text(String),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Operand {
    /// A field, and the position of each name in its path.
    Field(FieldPath, Vec<Location>),
    Literal(Literal, Location),
    Parameter(usize, Location),
}

impl Operand {
    pub fn location(&self) -> Option<&Location> {
        match self {
            Self::Field(_, locations) => locations.first(),
            Self::Literal(_, location) | Self::Parameter(_, location) => Some(location),
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Comparison {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Test {
    Compare(Comparison, Operand),
    Between(Operand, Operand),
    Like(Operand),
    In(Vec<Operand>),
}

#[derive(Clone, Debug, PartialEq)]
pub(super) struct Predicate {
    pub left: Operand,
    pub negated: bool,
    pub test: Test,
    /// The position of the operator.
    pub location: Location,
}

#[derive(Clone, Debug, PartialEq)]
pub(super) enum Expression {
    Or(Vec<Expression>),
    And(Vec<Expression>),
    Not(Box<Expression>),
    Predicate(Box<Predicate>),
}
