//! Content filters: the filter expressions of DDS 1.4 (Annex B), compiled for one message type. Start at
//! [`Filter::compile`]: an expression goes through `lexer.rs`, `parser.rs` and `compile.rs`, and `evaluate.rs` runs it.
//!
//! ```text
//! condition := condition OR condition | condition AND condition | NOT condition | ( condition ) | predicate
//! predicate := operand ( = | <> | != | < | <= | > | >= ) operand
//!            | field [NOT] BETWEEN operand AND operand
//!            | field [NOT] LIKE pattern          -- % or * match any text, _ or ? match one character
//!            | field [NOT] IN ( operand, .. )
//! operand   := field | literal | %n              -- n from 0 to 99
//! field     := name [ '[' index ']' ] { . name [ '[' index ']' ] }
//! literal   := TRUE | FALSE | 12 | -0x1f | 1.5e3 | 'text'
//! ```
//!
//! NOT binds more tightly than AND, and AND more tightly than OR. Keywords may be in upper or lower case. Write a quote
//! within a text twice. The value of a parameter is a literal, so a text needs its quotes there too. A LIKE pattern
//! must match the whole text.
//!
//! Names and types are checked when a filter is compiled, so evaluating it cannot fail.
//! - Integers of all widths and floats are compared by value.
//! - A constant that is compared with a float32 is rounded to a float32 first.
//! - A boolean that is compared with an integer counts as 0 or 1.
//! - A text of one character that is compared with an 8-bit or character field counts as the character's code.
//! - A `char` of IDL is a code from 0 to 255, although C messages store it in a signed char.
//! - A predicate on an element that a sequence does not have is false, even with NOT.

mod ast;
mod compile;
mod error;
mod evaluate;
mod lexer;
mod parser;
mod pattern;
mod portable;
#[cfg(test)]
mod tests;
mod value;

use std::fmt::Debug;

pub use error::{ErrorKind, FilterError};
pub use portable::{Element, Member, Portable, SerializedFilter};
pub use value::{Fields, Schema, Type, Unresolved, Value};

use evaluate::Condition;

use crate::cdr::incoming::Incoming;

/// A compiled filter.
#[derive(Debug)]
pub struct Filter<F>(Condition<F>);

impl<F> Filter<F> {
    /// Compiles an expression with the values of its parameters.
    ///
    /// # Errors
    /// The expression or a parameter is malformed. Or it names a field that does not exist, or compares values that
    /// cannot be compared.
    pub fn compile<S, P>(expression: &str, parameters: &[P], schema: &S) -> Result<Self, FilterError>
    where
        S: Schema<Field = F>,
        P: AsRef<str>,
    {
        let parsed = parser::parse(expression)?;
        let parameters: Vec<&str> = parameters.iter().map(AsRef::as_ref).collect();
        compile::compile(&parsed, &parameters, schema).map(Filter)
    }

    /// Whether a message passes the filter.
    pub fn accepts(&self, fields: &impl Fields<F>) -> bool {
        self.0.holds(fields)
    }
}

/// Decides for each sample whether a filtered subscription gets it.
pub trait SampleFilter: Debug + Send + Sync {
    /// Whether the sample passes. A sample that cannot be decoded must pass, so that the take counts it as lost.
    fn accepts(&self, sample: Incoming) -> bool;

    /// The filter in a form that bridges on other computers can apply. With `None`, those bridges send every sample.
    fn portable(&self) -> Option<Portable> {
        None
    }
}
