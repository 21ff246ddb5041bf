//! Compares two decoded messages: finds the first field that differs, and the largest deviation of each field.
//!
//! With any tolerance ([`Limit`]), a quaternion equals its negation. With a tolerance for its field, a timestamp is
//! compared as one number. The bytes of point clouds are compared as the numbers that they encode.

use super::report::{Deviation, ShowValue};
use super::rules::{Limit, Rules};
use super::shapes::{self, Cloud};
use crate::{Array, FieldPath, PathStep, Value};
use std::borrow::Cow;
use std::collections::BTreeMap;

/// How many characters of two long strings are shown, around their first difference.
const EXCERPT: usize = 60;

type Fields<'a> = [(&'a str, Value<'a>)];

/// The comparison of one pair of messages.
pub(super) struct Walk<'w> {
    rules: &'w Rules,
    show: ShowValue,
    /// The names of the topic in the two bags.
    topics: [&'w str; 2],
    /// The number of the pair on its topic, from 1.
    message: u64,
    deviations: &'w mut BTreeMap<String, Deviation>,
    /// The names that lead to the field which is being compared.
    names: Vec<&'w str>,
    /// The array indices on that path, each as (number of names before it, index).
    indices: Vec<(usize, usize)>,
    /// The first field that differs, with its two values.
    first: Option<(String, [String; 2])>,
}

impl<'w> Walk<'w> {
    pub(super) fn new(
        rules: &'w Rules,
        show: ShowValue,
        topics: [&'w str; 2],
        message: u64,
        deviations: &'w mut BTreeMap<String, Deviation>,
    ) -> Walk<'w> {
        Walk { rules, show, topics, message, deviations, names: Vec::new(), indices: Vec::new(), first: None }
    }

    /// Returns the first field that differs, with its two values.
    pub(super) fn run(mut self, a: &'w Value<'_>, b: &'w Value<'_>) -> Option<(String, [String; 2])> {
        self.value(a, b, self.rules.general);
        self.first
    }

    fn path(&self) -> String {
        let mut steps = Vec::new();
        for (count, name) in (1..).zip(&self.names) {
            steps.push(PathStep::Field((*name).to_owned()));
            let indices = self.indices.iter().filter(|(after, _)| *after == count);
            steps.extend(indices.map(|(_, index)| PathStep::Index(*index)));
        }
        FieldPath(steps).to_string()
    }

    fn differ(&mut self, values: impl FnOnce(ShowValue) -> [String; 2]) {
        if self.first.is_none() {
            self.first = Some((self.path(), values(self.show)));
        }
    }

    fn value(&mut self, a: &'w Value<'_>, b: &'w Value<'_>, limit: Limit) {
        match (a, b) {
            (Value::Message(a), Value::Message(b)) => self.message(a, b, limit),
            (Value::Array(a), Value::Array(b)) => self.array(a, b, limit),
            (Value::Text(a), Value::Text(b)) if a == b => {}
            (Value::Text(a), Value::Text(b)) => self.differ(|show| excerpts(a, b, show)),
            _ => self.numbers(std::iter::once((a.clone(), b.clone())), limit, None),
        }
    }

    /// Runs `compare` inside the field with this name, unless that is ignored.
    fn enter(&mut self, name: &'w str, outer: Limit, compare: impl FnOnce(&mut Self, Limit)) {
        self.names.push(name);
        if let Some(limit) = self.rules.of_field(&self.topics, &self.names, outer) {
            compare(self, limit);
        }
        self.names.pop();
    }

    /// Fields are paired by name, because the two bags may have different versions of a type.
    fn message(&mut self, a: &'w Fields<'_>, b: &'w Fields<'_>, limit: Limit) {
        // `Named`: the user has given a tolerance for this field or an enclosing one. `General` applies only to floats.
        if let (Limit::Named(_), Some(first), Some(second)) = (limit, shapes::time(a), shapes::time(b)) {
            let seconds = |nanoseconds: i128| Value::Float(nanoseconds as f64 / 1e9);
            let amount = (first - second).abs() as f64 / 1e9;
            return self.deviate(amount, &[seconds(first), seconds(second)], limit);
        }
        let is_flipped = !matches!(limit, Limit::Exact) && shapes::are_opposite_rotations(a, b);
        let clouds = Cloud::of(a).zip(Cloud::of(b)).filter(|(a, b)| a.has_layout_of(b));
        let only_in_b = b.iter().filter(|(name, _)| a.iter().all(|(other, _)| other != name));
        for (name, _) in a.iter().chain(only_in_b) {
            let first = a.iter().find(|(other, _)| other == name).map(|(_, value)| value);
            let second = b.iter().find(|(other, _)| other == name).map(|(_, value)| value);
            self.enter(name, limit, |walk, limit| match (first, second, &clouds) {
                (_, _, Some((a, b))) if *name == "data" => walk.points(a, b, limit),
                (Some(a), Some(Value::Float(b)), _) if is_flipped => {
                    walk.numbers(std::iter::once((a.clone(), Value::Float(-b))), limit, None);
                }
                (Some(a), Some(b), _) => walk.value(a, b, limit),
                _ => walk.differ(|show| [first, second].map(|value| value.map_or("(no such field)".into(), show))),
            });
        }
    }

    fn array(&mut self, a: &'w Array<'_>, b: &'w Array<'_>, limit: Limit) {
        if let (Some(first), Some(second)) = (a.decoded(), b.decoded()) {
            for (index, (a, b)) in first.iter().zip(second).enumerate() {
                self.indices.push((self.names.len(), index));
                self.value(a, b, limit);
                self.indices.pop();
            }
        } else if a.has_same_bytes(b) {
            self.record_floats(a.has_floats(), limit);
        } else {
            let pairs = a.iter().map(Cow::into_owned).zip(b.iter().map(Cow::into_owned));
            self.numbers(pairs, limit, Some(self.names.len()));
        }
        if a.len() != b.len() {
            self.differ(|_| [a, b].map(|array| format!("length {}", array.len())));
        }
    }

    /// Compares the data of two clouds as if it were an array of points.
    fn points(&mut self, a: &Cloud<'w>, b: &Cloud<'w>, limit: Limit) {
        let index_after = self.names.len();
        for channel in &a.channels {
            self.enter(channel.name, limit, |walk, limit| {
                walk.record_floats(channel.is_float(), limit);
                if !a.has_data_of(b) {
                    walk.numbers(a.numbers(channel).zip(b.numbers(channel)), limit, Some(index_after));
                }
            });
        }
    }

    /// Records that the general tolerance was applied, so that it is not reported as having no effect.
    fn record_floats(&self, has_floats: bool, limit: Limit) {
        if has_floats && matches!(limit, Limit::General(_)) {
            self.rules.has_met_floats.set(true);
        }
    }

    /// Compares pairs of scalars. For array elements, `index_after` is the number of names before the index in the
    /// path.
    fn numbers<'a, 'b>(
        &mut self,
        pairs: impl Iterator<Item = (Value<'a>, Value<'b>)>,
        limit: Limit,
        index_after: Option<usize>,
    ) {
        let (mut largest, mut has_difference) = (0.0, false);
        for (index, (a, b)) in pairs.enumerate() {
            self.record_floats(matches!(a, Value::Float(_)), limit);
            let amount = distance(&a, &b);
            let is_different = amount.is_none_or(|amount| amount > allowed(&a, limit));
            // An image has millions of elements, and only the first difference and the largest one matter.
            if amount.is_none_or(|amount| amount <= largest) && (has_difference || !is_different) {
                continue;
            }
            has_difference |= is_different;
            self.indices.extend(index_after.map(|after| (after, index)));
            match amount {
                Some(amount) => {
                    largest = amount.max(largest);
                    self.deviate(amount, &[a, b], limit);
                }
                None => self.differ(|show| [show(&a), show(&b)]),
            }
            if index_after.is_some() {
                self.indices.pop();
            }
        }
    }

    /// Records that two numbers are `amount` apart, which is a difference if it exceeds the tolerance.
    fn deviate(&mut self, amount: f64, values: &[Value<'_>; 2], limit: Limit) {
        if amount == 0.0 {
            return;
        }
        let tolerance = allowed(&values[0], limit);
        if amount > tolerance {
            self.differ(|show| values.each_ref().map(show));
        }
        let field = self.names.join(".");
        if self.deviations.get(&field).is_none_or(|known| amount > known.amount) {
            let values = values.each_ref().map(self.show);
            let deviation = Deviation { amount, tolerance, message: self.message, path: self.path(), values };
            self.deviations.insert(field, deviation);
        }
    }
}

/// How far two numbers are apart. NaN equals NaN, and is infinitely far from any number. `None`: the values differ, and
/// are not numbers of one kind.
fn distance(a: &Value<'_>, b: &Value<'_>) -> Option<f64> {
    match (a, b) {
        (Value::Float(a), Value::Float(b)) if a == b || (a.is_nan() && b.is_nan()) => Some(0.0),
        (Value::Float(a), Value::Float(b)) if a.is_nan() || b.is_nan() => Some(f64::INFINITY),
        (Value::Float(a), Value::Float(b)) => Some((a - b).abs()),
        (Value::Integer(a), Value::Integer(b)) => Some(a.abs_diff(*b) as f64),
        (Value::Bool(a), Value::Bool(b)) if a == b => Some(0.0),
        _ => None,
    }
}

fn allowed(value: &Value<'_>, limit: Limit) -> f64 {
    match (limit, value) {
        (Limit::Named(limit), _) | (Limit::General(limit), Value::Float(_)) => limit,
        _ => 0.0,
    }
}

/// Two different strings, each cut to the part around the first difference.
fn excerpts(a: &[u8], b: &[u8], show: ShowValue) -> [String; 2] {
    let [a, b] = [a, b].map(String::from_utf8_lossy);
    let start = a.chars().zip(b.chars()).take_while(|(a, b)| a == b).count().saturating_sub(EXCERPT / 2);
    [a, b].map(|text| {
        let mut rest = if start > 0 { "..." } else { "" }.chars().chain(text.chars().skip(start));
        let mut excerpt: String = rest.by_ref().take(EXCERPT).collect();
        if rest.next().is_some() {
            excerpt += "...";
        }
        show(&Value::Text(excerpt.into_bytes().into()))
    })
}
