//! Recognizes the types that are not compared field by field: times, rotations and point clouds. They are recognized by
//! their fields, because bags spell the names of types in several ways.

use crate::Value;

type Fields<'a> = [(&'a str, Value<'a>)];

/// A `builtin_interfaces/Time` or `Duration`, in ns.
pub(super) fn time(fields: &Fields<'_>) -> Option<i128> {
    let [("sec", Value::Integer(seconds)), ("nanosec", Value::Integer(nanoseconds))] = fields else { return None };
    Some(seconds * 1_000_000_000 + nanoseconds)
}

/// A `geometry_msgs/Quaternion` that stands for a rotation.
fn rotation(fields: &Fields<'_>) -> Option<[f64; 4]> {
    let [("x", Value::Float(x)), ("y", Value::Float(y)), ("z", Value::Float(z)), ("w", Value::Float(w))] = fields
    else {
        return None;
    };
    let parts = [*x, *y, *z, *w];
    ((dot(parts, parts) - 1.0).abs() < 0.01).then_some(parts)
}

fn dot(a: [f64; 4], b: [f64; 4]) -> f64 {
    a.iter().zip(b).map(|(a, b)| a * b).sum()
}

/// Whether both are rotations, and `a` is nearer to `-b` than to `b`. Quaternions `b` and `-b` are the same rotation.
pub(super) fn are_opposite_rotations(a: &Fields<'_>, b: &Fields<'_>) -> bool {
    rotation(a).zip(rotation(b)).is_some_and(|(a, b)| dot(a, b) < 0.0)
}

/// One scalar that every point has, such as `x` or `intensity`.
#[derive(PartialEq)]
pub(super) struct Channel<'a> {
    pub(super) name: &'a str,
    offset: usize,
    /// A constant of `sensor_msgs/PointField`.
    datatype: i128,
}

/// The points of a `sensor_msgs/PointCloud2`.
pub(super) struct Cloud<'a> {
    pub(super) channels: Vec<Channel<'a>>,
    data: &'a [u8],
    point_step: usize,
}

/// The datatypes of `PointField` are 1 to 8: `i8`, `u8`, `i16`, `u16`, `i32`, `u32`, `f32` and `f64`.
const UINT32: i128 = 6;

fn width_of(datatype: i128) -> Option<usize> {
    [1, 1, 2, 2, 4, 4, 4, 8].get(usize::try_from(datatype - 1).ok()?).copied()
}

fn field<'v, 'a>(fields: &'v Fields<'a>, name: &str) -> Option<&'v Value<'a>> {
    fields.iter().find(|(own, _)| *own == name).map(|(_, value)| value)
}

fn size(fields: &Fields<'_>, name: &str) -> Option<usize> {
    let Value::Integer(number) = field(fields, name)? else { return None };
    usize::try_from(*number).ok()
}

impl<'v> Cloud<'v> {
    /// `None`: the message is not a point cloud, or its data is not a plain list of little-endian points.
    pub(super) fn of(fields: &'v Fields<'_>) -> Option<Cloud<'v>> {
        let (Value::Array(layout), Value::Array(data)) = (field(fields, "fields")?, field(fields, "data")?) else {
            return None;
        };
        let (data, point_step) = (data.bytes()?, size(fields, "point_step")?);
        let points = size(fields, "width")?.checked_mul(size(fields, "height")?)?;
        let is_little_endian = matches!(field(fields, "is_bigendian")?, Value::Bool(false));
        if !is_little_endian || point_step == 0 || points.checked_mul(point_step)? != data.len() {
            return None;
        }
        let mut channels = Vec::new();
        for element in layout.decoded()? {
            let Value::Message(entry) = element else { return None };
            let Value::Text(name) = field(entry, "name")? else { return None };
            let name = std::str::from_utf8(name).ok()?;
            let (offset, count) = (size(entry, "offset")?, size(entry, "count")?.max(1));
            let declared = size(entry, "datatype")? as i128;
            // A colour is four bytes that PCL declares as a float. Any tolerance would make all colours equal.
            let datatype = if name.starts_with("rgb") && width_of(declared) == Some(4) { UINT32 } else { declared };
            let width = width_of(datatype)?;
            if offset.checked_add(count.checked_mul(width)?)? > point_step.min(data.len()) {
                return None;
            }
            channels.extend((0..count).map(|index| Channel { name, offset: offset + index * width, datatype }));
        }
        (!channels.is_empty()).then_some(Cloud { channels, data, point_step })
    }

    pub(super) fn has_layout_of(&self, other: &Cloud<'_>) -> bool {
        self.channels == other.channels && self.point_step == other.point_step && self.data.len() == other.data.len()
    }

    pub(super) fn has_data_of(&self, other: &Cloud<'_>) -> bool {
        self.data == other.data
    }

    /// The channel's value in each point.
    pub(super) fn numbers<'c>(&'c self, channel: &'c Channel<'_>) -> impl Iterator<Item = Value<'static>> + 'c {
        let width = width_of(channel.datatype).unwrap_or(0);
        self.data.chunks_exact(self.point_step).map(move |point| {
            let mut bytes = [0; 8];
            bytes[..width].copy_from_slice(&point[channel.offset..][..width]);
            let bits = u64::from_le_bytes(bytes);
            match channel.datatype {
                1 => Value::Integer((bits as i8).into()),
                3 => Value::Integer((bits as i16).into()),
                5 => Value::Integer((bits as i32).into()),
                7 => Value::Float(f32::from_bits(bits as u32).into()),
                8 => Value::Float(f64::from_bits(bits)),
                _ => Value::Integer(bits.into()),
            }
        })
    }
}

impl Channel<'_> {
    pub(super) fn is_float(&self) -> bool {
        self.datatype > UINT32
    }
}
