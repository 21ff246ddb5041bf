"""Images and point clouds as zero-copy numpy arrays."""
import re
from typing import Any

from ._entities import wrong_kind

#: PointField.INT8 to PointField.FLOAT64, then INT64, UINT64 and BOOL, as numpy type codes.
_POINT_TYPES = {1: "i1", 2: "u1", 3: "i2", 4: "u2", 5: "i4", 6: "u4", 7: "f4", 8: "f8", 9: "i8", 10: "u8", 11: "?"}

_CHANNELS = {"mono": 1, "rgb": 3, "bgr": 3, "rgba": 4, "bgra": 4,
             "bayer_rggb": 1, "bayer_bggr": 1, "bayer_gbrg": 1, "bayer_grbg": 1}

#: Two bytes for each pixel: its brightness, and half of the colour that it shares with its neighbour.
_YUV = ("yuv422", "yuv422_yuy2", "uyvy", "yuyv")

#: Planar encodings store the colours after the brightness of all pixels. Each has this many rows per two pixel rows.
_PLANES = {"nv12": 3, "nv21": 3, "nv24": 6}


def image_to_numpy(message: Any) -> Any:
    """Returns the pixels of a sensor_msgs/Image as a zero-copy numpy array.

    The shape is (height, width) where a pixel has one number, else (height, width, channels). The numbers have the type
    of the encoding (sensor_msgs/image_encodings) and the byte order of the message. Padding at the ends of the rows is
    left out. With `nv12`, `nv21` and `nv24` the rows of colours follow those of brightness, as OpenCV expects.

    Raises ValueError when the encoding is unknown, or the message has too few bytes for its size. Raises TypeError
    when its data is on a GPU."""
    import numpy
    if not hasattr(message, "encoding"):
        raise wrong_kind("a sensor_msgs/Image", message)
    kind, channels = _pixel(message.encoding)
    rows = message.height * _PLANES.get(message.encoding, 2) // 2
    numbers = numpy.dtype(kind).newbyteorder(">" if message.is_bigendian else "<")
    pixel = numbers.itemsize * channels
    size = f"an image of {message.width}x{message.height} pixels in {message.encoding}"
    if message.step < message.width * pixel:
        raise ValueError(f"{size} has {message.width * pixel} bytes in a row, but the step of this one is "
                         f"{message.step}: correct it where the image is published")
    _check_length(message, rows, message.step, message.width * pixel, f"{size} with a step of {message.step}")
    shape, strides = [rows, message.width], [message.step, pixel]
    if channels > 1:
        shape.append(channels)
        strides.append(numbers.itemsize)
    return numpy.ndarray(shape, numbers, _bytes(message), strides=strides)


def _pixel(encoding: str) -> tuple[str, int]:
    """The type of the numbers of a pixel, and the number of channels."""
    if encoding in _PLANES:
        return "u1", 1
    if encoding in _YUV:
        return "u1", 2
    named = re.fullmatch(r"(\D+)(8|16)", encoding)
    if named and named[1] in _CHANNELS:
        return f"u{int(named[2]) // 8}", _CHANNELS[named[1]]
    plain = re.fullmatch(r"(8U|8S|16U|16S|32S|32F|64F)C([1-9]\d*)?", encoding)
    if plain:
        letter = {"U": "u", "S": "i", "F": "f"}[plain[1][-1]]
        return f"{letter}{int(plain[1][:-1]) // 8}", int(plain[2] or 1)
    raise ValueError(f"the encoding {encoding!r} is unknown: use one of sensor_msgs/image_encodings.hpp, such as "
                     "'bgr8' or '16UC1'")


def points_to_numpy(message: Any) -> Any:
    """Returns the points of a sensor_msgs/PointCloud2 as a structured zero-copy numpy array.

    Its columns have the names of the fields: `points["x"]`. The shape is (width,) for an unorganized cloud, whose
    height is 1, else (height, width). Numbers have the byte order of the message.

    Raises ValueError when the fields are wrong, or the message has too few bytes for its size. Raises TypeError
    when its data is on a GPU."""
    import numpy
    if not hasattr(message, "point_step"):
        raise wrong_kind("a sensor_msgs/PointCloud2", message)
    order = ">" if message.is_bigendian else "<"
    try:
        kind = numpy.dtype({
            "names": [field.name for field in message.fields],
            "formats": [_column(field, order) for field in message.fields],
            "offsets": [field.offset for field in message.fields],
            "itemsize": message.point_step,
        })
    except ValueError as error:
        raise ValueError(f"the fields of this cloud do not fit into its point_step of {message.point_step} bytes, or "
                         f"have no names of their own ({error}): correct them where it is published") from error
    height, width, step = message.height, message.width, message.row_step
    if height == 1:
        step = width * message.point_step
    size = f"a cloud of {width}x{height} points of {message.point_step} bytes"
    if step < width * message.point_step:
        raise ValueError(f"{size} has {width * message.point_step} bytes in a row, but the row_step of this one is "
                         f"{step}: correct it where the cloud is published")
    _check_length(message, height, step, width * message.point_step, f"{size} with a row_step of {step}")
    points = numpy.ndarray((height, width), kind, _bytes(message), strides=(step, message.point_step))
    return points[0] if height == 1 else points


def data_as_bytes(message: Any, value: Any) -> Any:
    """The bytes of a numpy array that has the pixels of this Image, or the points of this PointCloud2.

    Returns `value` itself for any other message or value, and for an array of bytes. Raises TypeError or ValueError if
    the array is not what the other fields of the message describe."""
    kind: Any = getattr(value, "dtype", None)
    name = type(message).__name__
    if name not in ("Image", "PointCloud2") or not hasattr(kind, "hasobject") or kind == "u1" or kind.hasobject:
        return value
    if hasattr(value, "__cuda_array_interface__"):
        # The array is on a GPU, which elements() reports.
        return value
    import numpy
    order = ">" if message.is_bigendian else "<"
    if name == "Image":
        try:
            expected = numpy.dtype(order + _pixel(message.encoding)[0])
        except ValueError:
            # Nothing describes the numbers, so the array has to have bytes.
            return value
        size = message.height * message.step
        if kind != expected:
            raise TypeError(f"data of an image in {message.encoding} has elements of type {expected}, and this array "
                            f"has {kind}: set the encoding that fits the array, or scale the array to that type")
    else:
        size = message.height * message.row_step
        _check_columns(message, kind, order)
    if value.nbytes != size:
        raise ValueError(f"this {name} describes {size} bytes of data, and the array of shape {value.shape} has "
                         f"{value.nbytes}: correct the height and the step of the message")
    # The arrays of other libraries have no flags.
    value = numpy.asarray(value)
    if not value.flags.c_contiguous:
        raise ValueError(f"data cannot be this array of shape {value.shape}: its elements are not contiguous in memory "
                         f"(strides {value.strides}). Give it numpy.ascontiguousarray(value)")
    return value.reshape(-1).view("u1")


def _check_columns(message: Any, kind: Any, order: str) -> None:
    """Raises TypeError if a field of the cloud has another type or place in an array of this kind."""
    import numpy
    for field in message.fields:
        expected = numpy.dtype(_column(field, order))
        if kind.names is None:
            # Other columns, such as a colour, may be packed into the array's numbers.
            fits = expected.base == kind or field.name not in ("x", "y", "z")
        else:
            fits = field.name not in kind.names or kind.fields[field.name][:2] == (expected, field.offset)
        if not fits:
            raise TypeError(f"the field {field.name!r} of this cloud has the type {expected} at offset {field.offset}, "
                            f"and the array has elements of type {kind}: make the fields describe the array")


def _column(field: Any, order: str) -> Any:
    kind = _POINT_TYPES.get(field.datatype)
    if kind is None:
        raise ValueError(f"the field {field.name!r} has the unknown datatype {field.datatype}")
    return (order + kind, (field.count,)) if field.count > 1 else order + kind


def _bytes(message: Any) -> memoryview:
    if hasattr(message.data, "backend_type"):
        raise TypeError(f"the data of this {type(message).__name__} is a buffer of the back end "
                        f"{message.data.backend_type!r}, which numpy cannot read: copy it to CPU memory with "
                        "`message.data = message.data.to_array()`, or subscribe without acceptable_buffer_backends")
    return memoryview(message.data).cast("B")


def _check_length(message: Any, rows: int, step: int, row: int, what: str) -> None:
    """Raises ValueError if `data` is too short for the rows. The last row needs no padding."""
    expected = (rows - 1) * step + row if rows > 0 else 0
    if len(message.data) < expected:
        raise ValueError(f"{what} has {expected} bytes, but this one has {len(message.data)}: correct it where it is "
                         "published")
