//! Sizes on the command line.

/// A number of bytes, such as 500M or 2G.
pub fn bytes(text: &str) -> Result<u64, String> {
    let size = shoal_client::parse_size(text).filter(|size| *size <= u64::MAX as f64).map(|size| size as u64);
    size.ok_or_else(|| format!("'{text}' is no size; give a number of bytes, or one such as 500M or 2G"))
}

/// A limit as `ros2 bag` takes it: 0 stands for none.
pub fn limit(text: &str) -> Result<u64, String> {
    if text == "0" {
        Ok(0)
    } else {
        bytes(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_read_as_people_write_them() {
        let sizes = ["1", "500M", "2g", "1.5KiB", "64MB", "1T"].map(|text| bytes(text).ok());
        assert_eq!(sizes, [1, 500 << 20, 2 << 30, 1536, 64 << 20, 1 << 40].map(Some));
        for wrong in ["", "M", "-1", "0", "1X", "nan", "1e30", "five"] {
            assert!(bytes(wrong).is_err_and(|text| text.contains("500M")), "{wrong}");
        }
    }
}
