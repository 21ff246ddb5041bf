//! Makes JSON safe to print. A terminal acts on some characters that JSON does not have to escape.

/// The same JSON with an escape sequence for each character that `needs_escape` selects.
///
/// `needs_escape` must not select printable ASCII. Line breaks stay, because they occur only between values.
pub fn escape(json: &str, needs_escape: impl Fn(char) -> bool) -> String {
    let mut out = String::with_capacity(json.len());
    for c in json.chars() {
        if c != '\n' && needs_escape(c) {
            out.extend(c.encode_utf16(&mut [0; 2]).iter().map(|unit| format!("\\u{unit:04x}")));
        } else {
            out.push(c);
        }
    }
    out
}
