//! Decodes tf messages and headers. Their types need not be installed where `shoal` runs.

/// The type of `/tf` and `/tf_static`.
pub const TF_TYPE: &str = "tf2_msgs/msg/TFMessage";

/// One `geometry_msgs/TransformStamped`.
#[derive(Clone, Debug, PartialEq)]
pub struct Transform {
    pub parent: String,
    pub child: String,
    /// `header.stamp`, in ns.
    pub stamp: i64,
    pub pose: Pose,
    /// Why tf2 ignores the transform.
    pub rejection: Option<&'static str>,
    /// From Kilted on, tf2 also ignores a transform whose quaternion does not have the length 1.
    pub is_normalized: bool,
}

/// A translation and a quaternion.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Pose([f64; 7]);

impl Pose {
    /// Numbers that differ by less than this, as after rounding, are the same: a millimetre, or about a tenth of a
    /// degree.
    const TOLERANCE: f64 = 0.001;

    /// A quaternion and its negative are the same rotation.
    pub fn is_near(&self, other: &Pose) -> bool {
        let agree = |parts: std::ops::Range<usize>, sign: f64| {
            parts.into_iter().all(|part| (self.0[part] - sign * other.0[part]).abs() <= Self::TOLERANCE)
        };
        agree(0..3, 1.0) && (agree(3..7, 1.0) || agree(3..7, -1.0))
    }
}

/// By how much the squared length of a quaternion may differ from 1 for tf2.
const QUATERNION_TOLERANCE: f64 = 0.01;

/// The checks of `tf2::BufferCore::setTransform`. `numbers` are the translation and the quaternion.
fn rejection(parent: &str, child: &str, numbers: &[f64], squared_length: f64) -> Option<&'static str> {
    if parent.is_empty() || child.is_empty() {
        Some("a frame has no name")
    } else if parent == child {
        Some("a frame cannot be its own parent")
    } else if numbers.iter().any(|number| number.is_nan()) {
        Some("it contains NaN")
    } else if squared_length < f64::MIN_POSITIVE || numbers[3..].iter().any(|part| part.is_infinite()) {
        Some("its quaternion is zero or infinite")
    } else {
        None
    }
}

/// The `frame_id` of a message that begins with a header, as it was sent.
pub(super) fn parse_frame_id(body: &[u8]) -> Option<String> {
    let mut cdr = Cdr { body, at: 0 };
    cdr.stamp()?;
    cdr.text()
}

pub(super) fn parse_transforms(body: &[u8]) -> Option<Vec<Transform>> {
    let mut cdr = Cdr { body, at: 0 };
    let mut transforms = Vec::new();
    for _ in 0..cdr.word()? {
        let stamp = cdr.stamp()?;
        let parent = cdr.frame()?;
        let child = cdr.frame()?;
        let numbers = (0..7).map(|_| cdr.number()).collect::<Option<Vec<f64>>>()?;
        let squared_length: f64 = numbers[3..].iter().map(|part| part * part).sum();
        let rejection = rejection(&parent, &child, &numbers, squared_length);
        let is_normalized = (squared_length - 1.0).abs() < QUATERNION_TOLERANCE;
        let pose = Pose(numbers.try_into().ok()?);
        transforms.push(Transform { parent, child, stamp, pose, rejection, is_normalized });
    }
    Some(transforms)
}

/// Reads little-endian CDR. The types need not be installed where `shoal` runs.
struct Cdr<'a> {
    body: &'a [u8],
    at: usize,
}

impl Cdr<'_> {
    fn take(&mut self, length: usize, alignment: usize) -> Option<&[u8]> {
        let start = self.at.next_multiple_of(alignment);
        self.at = start.checked_add(length)?;
        self.body.get(start..self.at)
    }

    fn word(&mut self) -> Option<u32> {
        Some(u32::from_le_bytes(self.take(4, 4)?.try_into().ok()?))
    }

    fn number(&mut self) -> Option<f64> {
        Some(f64::from_le_bytes(self.take(8, 8)?.try_into().ok()?))
    }

    fn stamp(&mut self) -> Option<i64> {
        let seconds = i64::from(self.word()? as i32);
        Some(seconds * 1_000_000_000 + i64::from(self.word()?))
    }

    fn text(&mut self) -> Option<String> {
        let length = self.word()? as usize;
        let text = String::from_utf8_lossy(self.take(length, 1)?);
        Some(text.trim_end_matches('\0').escape_debug().to_string())
    }

    /// In a transform, tf2 ignores a leading slash.
    fn frame(&mut self) -> Option<String> {
        let text = self.text()?;
        Some(text.strip_prefix('/').unwrap_or(&text).to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transforms_are_read_from_a_whole_message_only() {
        let words = |words: &[u32]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<_>>();
        let body = [&words(&[1, 2, 3, 5])[..], b"/map\0...", &words(&[5]), b"odom\0.......", &[0; 56]].concat();
        let rejection = Some("its quaternion is zero or infinite");
        let expected = Transform {
            parent: "map".into(),
            child: "odom".into(),
            stamp: 2_000_000_003,
            pose: Pose([0.0; 7]),
            rejection,
            is_normalized: false,
        };
        assert_eq!(parse_transforms(&body), Some(vec![expected]));
        assert!((0..body.len()).all(|end| parse_transforms(&body[..end]).is_none()));
    }
}
