//! Decodes tf messages and headers. Their types need not be installed where `shoal` runs.

use shoal_message::{ByteOrder, CdrCursor, Scalar};

pub const TF_TYPE: &str = "tf2_msgs/msg/TFMessage";

/// One `geometry_msgs/TransformStamped`.
#[derive(Clone, Debug, PartialEq)]
pub struct Transform {
    pub parent: String,
    pub child: String,
    /// `header.stamp`, in ns.
    pub stamp: i64,
    pub pose: Pose,
    /// The reason, if tf2 would ignore the transform.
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
    let mut cursor = CdrCursor::new(body, ByteOrder::Little);
    read_time(&mut cursor)?;
    read_text(&mut cursor)
}

pub(super) fn parse_transforms(body: &[u8]) -> Option<Vec<Transform>> {
    let mut cursor = CdrCursor::new(body, ByteOrder::Little);
    let mut transforms = Vec::new();
    for _ in 0..cursor.length()? {
        let stamp = read_time(&mut cursor)?;
        let parent = read_frame(&mut cursor)?;
        let child = read_frame(&mut cursor)?;
        let numbers = (0..7).map(|_| cursor.bits(Scalar::Float64).map(f64::from_bits)).collect::<Option<Vec<f64>>>()?;
        let squared_length: f64 = numbers[3..].iter().map(|part| part * part).sum();
        let rejection = rejection(&parent, &child, &numbers, squared_length);
        let is_normalized = (squared_length - 1.0).abs() < QUATERNION_TOLERANCE;
        let pose = Pose(numbers.try_into().ok()?);
        transforms.push(Transform { parent, child, stamp, pose, rejection, is_normalized });
    }
    Some(transforms)
}

/// Reads a `builtin_interfaces/Time`, in ns.
pub fn read_time(cursor: &mut CdrCursor<'_>) -> Option<i64> {
    let seconds = cursor.bits(Scalar::Int32)? as i32;
    Some(i64::from(seconds) * 1_000_000_000 + cursor.bits(Scalar::Uint32)? as i64)
}

fn read_text(cursor: &mut CdrCursor<'_>) -> Option<String> {
    Some(String::from_utf8_lossy(cursor.string()?).trim_end_matches('\0').escape_debug().to_string())
}

/// In a transform, tf2 ignores a leading slash.
fn read_frame(cursor: &mut CdrCursor<'_>) -> Option<String> {
    let text = read_text(cursor)?;
    Some(text.strip_prefix('/').unwrap_or(&text).to_owned())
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
