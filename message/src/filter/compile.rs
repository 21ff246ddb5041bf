//! Compiles a syntax tree into a condition. It looks up the fields, fills in the parameters, checks the types, and
//! converts constants to the types of the fields.

use super::ast::{Expression, Literal, Location, Operand, Predicate, Test as AstTest};
use super::error::{ErrorKind, FilterError};
use super::evaluate::{Condition, Term, Test};
use super::parser::parse_literal;
use super::pattern::Pattern;
use super::value::{Schema, Type, Value};
use crate::path::FieldPath;

/// How many parameters an expression may have.
const MAX_PARAMETERS: usize = 100;

pub(super) fn compile<S: Schema>(
    expression: &Expression,
    parameters: &[&str],
    schema: &S,
) -> Result<Condition<S::Field>, FilterError> {
    let compiler = Compiler { parameters, schema };
    if parameters.len() > MAX_PARAMETERS {
        let location = first_location(expression);
        return Err(location.error(ErrorKind::TooManyParameters(parameters.len())));
    }
    compiler.condition(expression)
}

fn first_location(expression: &Expression) -> &Location {
    match expression {
        Expression::Or(parts) | Expression::And(parts) => first_location(&parts[0]),
        Expression::Not(part) => first_location(part),
        Expression::Predicate(predicate) => predicate.left.location().unwrap_or(&predicate.location),
    }
}

struct Compiler<'a, S> {
    parameters: &'a [&'a str],
    schema: &'a S,
}

/// An operand with its type, before it is converted for the comparison with the other side.
enum TypedOperand<F> {
    Field(F, Type),
    Constant(Literal),
}

impl<F> TypedOperand<F> {
    fn value_type(&self) -> Type {
        match self {
            Self::Field(_, found) => *found,
            Self::Constant(Literal::Bool(_)) => Type::Bool,
            Self::Constant(Literal::Integer(_)) => Type::Integer,
            Self::Constant(Literal::Float(_)) => Type::Float64,
            Self::Constant(Literal::Text(_)) => Type::Text,
        }
    }

    fn is_field(&self) -> bool {
        matches!(self, Self::Field(..))
    }

    /// Converts the operand for a comparison with a value of type `other`. Errors are reported at `location`.
    fn convert_for(self, other: Type, location: &Location) -> Result<Term<F>, FilterError> {
        let literal = match self {
            Self::Field(field, _) => return Ok(Term::Field(field)),
            Self::Constant(literal) => literal,
        };
        let value = match (literal, other) {
            (Literal::Bool(value), _) => Value::Bool(value),
            (Literal::Integer(value), Type::Float32) => Value::Float32(value as f32),
            (Literal::Integer(value), _) => Value::Integer(value),
            (Literal::Float(value), Type::Float32) => Value::Float32(value as f32),
            (Literal::Float(value), _) => Value::Float64(value),
            (Literal::Text(text), Type::Character(max)) => {
                let code = only_character(&text).filter(|code| *code <= max);
                Value::Integer(code.ok_or_else(|| location.error(ErrorKind::OneCharacter))?.into())
            }
            (Literal::Text(text), _) => Value::Text(text.into_bytes().into()),
        };
        Ok(Term::Constant(value))
    }
}

/// The left side of a predicate, and the terms with which it is compared.
type ConvertedSides<F> = (Term<F>, Vec<Term<F>>);

fn only_character(text: &str) -> Option<u32> {
    let mut characters = text.chars();
    let first = characters.next()?;
    characters.next().is_none().then_some(first.into())
}

impl<S: Schema> Compiler<'_, S> {
    fn condition(&self, expression: &Expression) -> Result<Condition<S::Field>, FilterError> {
        let all = |parts: &[Expression]| parts.iter().map(|part| self.condition(part)).collect::<Result<Vec<_>, _>>();
        Ok(match expression {
            Expression::Or(parts) => Condition::Or(all(parts)?),
            Expression::And(parts) => Condition::And(all(parts)?),
            Expression::Not(part) => Condition::Not(Box::new(self.condition(part)?)),
            Expression::Predicate(predicate) => self.predicate(predicate)?,
        })
    }

    fn predicate(&self, predicate: &Predicate) -> Result<Condition<S::Field>, FilterError> {
        let left = self.operand(&predicate.left)?;
        let negated = predicate.negated;
        if let AstTest::Like(pattern) = &predicate.test {
            let found = left.value_type();
            let TypedOperand::Field(field, Type::Text) = left else {
                return Err(predicate.location.error(ErrorKind::LikeOf(found)));
            };
            let test = Test::Like(self.pattern(pattern, &predicate.location)?);
            return Ok(Condition::Predicate { left: Term::Field(field), negated, test });
        }
        let others: Vec<&Operand> = match &predicate.test {
            AstTest::Compare(_, right) => vec![right],
            AstTest::Between(low, high) => vec![low, high],
            AstTest::In(members) => members.iter().collect(),
            AstTest::Like(_) => Vec::new(),
        };
        let (left, mut right) = self.convert_sides(predicate, left, &others)?;
        // `right` has one term for each of `others`, so the error cannot occur. Terms are popped last to first.
        let mut next = || right.pop().ok_or_else(|| predicate.location.error(ErrorKind::NoField));
        let test = match &predicate.test {
            AstTest::Compare(comparison, _) => Test::Compare(*comparison, next()?),
            AstTest::Between(..) => {
                let high = next()?;
                Test::Between(next()?, high)
            }
            AstTest::In(_) | AstTest::Like(_) => Test::In(right),
        };
        Ok(Condition::Predicate { left, negated, test })
    }

    /// Checks that the two sides of a predicate can be compared, and converts both.
    fn convert_sides(
        &self,
        predicate: &Predicate,
        left: TypedOperand<S::Field>,
        others: &[&Operand],
    ) -> Result<ConvertedSides<S::Field>, FilterError> {
        let left_type = left.value_type();
        let mut right = Vec::with_capacity(others.len());
        let mut right_type = left_type;
        for operand in others {
            let location = operand.location().unwrap_or(&predicate.location);
            let other = self.operand(operand)?;
            let other_type = other.value_type();
            // A predicate needs a field on the left. Only a plain comparison may have it on the right instead.
            let is_compared_with_field = other.is_field() && matches!(predicate.test, AstTest::Compare(..));
            if !(left.is_field() || is_compared_with_field) {
                let begin = predicate.left.location().unwrap_or(&predicate.location);
                return Err(begin.error(ErrorKind::NoField));
            }
            if !left_type.compares_with(other_type) && !compares_character_with_text(&left, &other) {
                return Err(location.error(ErrorKind::Types(left_type, other_type)));
            }
            right_type = other_type;
            right.push(other.convert_for(left_type, location)?);
        }
        let location = predicate.left.location().unwrap_or(&predicate.location);
        Ok((left.convert_for(right_type, location)?, right))
    }

    fn pattern(&self, operand: &Operand, operator: &Location) -> Result<Pattern, FilterError> {
        let location = operand.location().unwrap_or(operator);
        match self.operand(operand)? {
            TypedOperand::Constant(Literal::Text(text)) => Ok(Pattern::new(&text)),
            _ => Err(location.error(ErrorKind::Pattern)),
        }
    }

    fn operand(&self, operand: &Operand) -> Result<TypedOperand<S::Field>, FilterError> {
        match operand {
            Operand::Field(path, locations) => self.field(path, locations),
            Operand::Literal(literal, _) => Ok(TypedOperand::Constant(literal.clone())),
            Operand::Parameter(index, location) => {
                let given = self.parameters.len();
                let text =
                    self.parameters.get(*index).ok_or_else(|| location.error(ErrorKind::ParameterMissing { given }))?;
                let literal =
                    parse_literal(text).ok_or_else(|| location.error(ErrorKind::ParameterValue((*text).into())))?;
                Ok(TypedOperand::Constant(literal))
            }
        }
    }

    fn field(&self, path: &FieldPath, locations: &[Location]) -> Result<TypedOperand<S::Field>, FilterError> {
        let resolved = self.schema.resolve(path);
        let (field, found) = resolved.map_err(|unresolved| {
            let location = locations.get(unresolved.segment).unwrap_or(&locations[0]);
            location.error(ErrorKind::Field(unresolved.why))
        })?;
        Ok(TypedOperand::Field(field, found))
    }
}

fn compares_character_with_text<F>(left: &TypedOperand<F>, right: &TypedOperand<F>) -> bool {
    let is_pair = |field: &TypedOperand<F>, text: &TypedOperand<F>| {
        matches!(field, TypedOperand::Field(_, Type::Character(_)))
            && matches!(text, TypedOperand::Constant(Literal::Text(_)))
    };
    is_pair(left, right) || is_pair(right, left)
}
