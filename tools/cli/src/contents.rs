//! The options with which `echo` and `tail` choose what they print of a message.

use crate::format::{Shortening, plain_lines};
use shoal_bags::{DecodeError, Decoder, FieldPath, FieldSelection, Value};

/// The length to which YAML cuts arrays and strings, as in `ros2 topic echo`.
const DEFAULT_LENGTH: usize = 128;

#[derive(clap::Args)]
#[group(id = "contents")]
pub struct Options {
    /// Print only this field, such as pose.position or ranges[0]. May be repeated. Without --json or --truncate-length,
    /// a single string is printed whole and without quotes
    #[allow(rustdoc::broken_intra_doc_links, reason = "this text is the help of the option")]
    #[arg(long, value_name = "FIELD")]
    field: Vec<FieldPath>,
    /// Cut arrays and strings after this length, and mark the cut with ... (default: 128, and no limit with --json)
    #[arg(long, short = 'l', value_name = "LENGTH")]
    truncate_length: Option<usize>,
    /// Print arrays and strings in full
    #[arg(long, short, conflicts_with = "truncate_length")]
    full_length: bool,
    /// Print only the length of each array
    #[arg(long)]
    no_arr: bool,
}

impl Options {
    /// Whether the user gave any of these options.
    pub fn is_given(&self) -> bool {
        !self.field.is_empty() || self.truncate_length.is_some() || self.full_length || self.no_arr
    }

    /// Checks that the decoder's type has the field that the user wants.
    pub fn check(&self, decoder: &Decoder) -> Result<(), DecodeError> {
        self.field.iter().try_for_each(|path| decoder.check(path))
    }

    /// Decodes a message to YAML or JSON, without a final line break. The error is the reason for the user.
    pub fn render(&self, decoder: &Decoder, message: &[u8], is_json: bool) -> Result<String, String> {
        let default = if is_json || self.full_length { usize::MAX } else { DEFAULT_LENGTH };
        let shortening = Shortening { max_length: self.truncate_length.unwrap_or(default), hides_arrays: self.no_arr };
        let max_elements = if self.no_arr { 0 } else { shortening.max_length };
        let decode = |()| decoder.decode_selection(message, FieldSelection { fields: &self.field, max_elements });
        let message = self.check(decoder).and_then(decode).map_err(|error| error.to_string())?;
        let names: Vec<String> = self.field.iter().map(FieldPath::to_string).collect();
        let mut selected = Vec::new();
        for (path, name) in self.field.iter().zip(&names) {
            let missing = || format!("the message has no {name}: an index is beyond the end of its array");
            if !selected.iter().any(|(earlier, _)| earlier == name) {
                selected.push((name.as_str(), message.select(path).ok_or_else(missing)?.into_owned()));
            }
        }
        let value = match self.field.len() {
            0 => message,
            1 => selected.remove(0).1,
            _ => Value::Message(selected),
        };
        Ok(match &value {
            value if is_json => shortening.json(value),
            // A string that --field selects is printed whole and without quotes, for example to save a URDF.
            Value::Text(bytes) if self.truncate_length.is_none() => plain_lines(&String::from_utf8_lossy(bytes)),
            value => shortening.yaml(value).trim_end_matches('\n').to_owned(),
        })
    }
}
