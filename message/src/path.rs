//! Names one field of a message, such as `poses[0].position`.

use std::fmt::{Display, Formatter};
use std::str::FromStr;

/// The steps from a message to one of its fields.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FieldPath(pub Vec<PathStep>);

/// One step of a [`FieldPath`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PathStep {
    /// A field of a message.
    Field(String),
    /// An element of an array.
    Index(usize),
}

/// A name in a [`FieldPath`], with the index that follows it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Segment<'a> {
    /// The field's name.
    pub name: &'a str,
    /// The index of an element, from 0, if the path has one.
    pub index: Option<usize>,
}

impl FieldPath {
    /// Each name with its index. ROS has no arrays of arrays, so at most one index follows a name.
    pub fn segments(&self) -> impl Iterator<Item = Segment<'_>> {
        self.0.iter().enumerate().filter_map(|(position, step)| {
            let PathStep::Field(name) = step else { return None };
            let index = match self.0.get(position + 1) {
                Some(PathStep::Index(index)) => Some(*index),
                _ => None,
            };
            Some(Segment { name, index })
        })
    }
}

/// Accepts `poses[0].position`, and also `poses.[0].position` as `ros2 topic echo` writes it.
impl FromStr for FieldPath {
    type Err = String;

    fn from_str(text: &str) -> Result<FieldPath, String> {
        let wrong = || format!("'{text}' is not a field; write header.stamp or poses[0].position");
        let mut steps = Vec::new();
        for part in text.replace(".[", "[").split('.') {
            let (name, index) = match part.strip_suffix(']').and_then(|part| part.split_once('[')) {
                Some((name, index)) => (name, Some(index.parse().map_err(|_| wrong())?)),
                None => (part, None),
            };
            if name.is_empty() || !name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') {
                return Err(wrong());
            }
            steps.push(PathStep::Field(name.to_owned()));
            steps.extend(index.map(PathStep::Index));
        }
        Ok(FieldPath(steps))
    }
}

impl Display for FieldPath {
    fn fmt(&self, f: &mut Formatter<'_>) -> std::fmt::Result {
        self.0.iter().enumerate().try_for_each(|(position, step)| match step {
            PathStep::Field(name) if position == 0 => write!(f, "{name}"),
            PathStep::Field(name) => write!(f, ".{name}"),
            PathStep::Index(index) => write!(f, "[{index}]"),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_spellings_of_an_index_are_read() {
        for text in ["poses[10].position", "poses.[10].position"] {
            assert_eq!(text.parse::<FieldPath>().map(|path| path.to_string()).as_deref(), Ok("poses[10].position"));
        }
        for wrong in ["", "a..b", "a[", "a[-1]", "a b", "a.", "[0]", "a[0][1]", "a.0]"] {
            assert!(wrong.parse::<FieldPath>().is_err(), "{wrong}");
        }
    }
}
