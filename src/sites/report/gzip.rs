//! JSON that is compressed with gzip, with a limit on its uncompressed size.

use std::io::{self, Read as _, Write as _};

use flate2::{Compression, read::GzDecoder, write::GzEncoder};
use serde::{Serialize, de::DeserializeOwned};

/// Compresses a value; `None` if its JSON has more than `max_json` bytes.
pub fn encode(value: &impl Serialize, max_json: usize, level: Compression) -> Option<Vec<u8>> {
    let json = to_json(value, max_json)?;
    let mut encoder = GzEncoder::new(Vec::new(), level);
    encoder.write_all(&json).and_then(|()| encoder.finish()).ok()
}

/// Serializes a value, and gives up as soon as its JSON has more than `limit` bytes.
pub(crate) fn to_json(value: &impl Serialize, limit: usize) -> Option<Vec<u8>> {
    let mut buffer = LimitedBuffer { bytes: Vec::new(), limit };
    serde_json::to_writer(&mut buffer, value).ok()?;
    Some(buffer.bytes)
}

struct LimitedBuffer {
    bytes: Vec<u8>,
    limit: usize,
}

impl io::Write for LimitedBuffer {
    #[inline]
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.bytes.len() + bytes.len() > self.limit {
            return Err(io::ErrorKind::FileTooLarge.into());
        }
        self.bytes.extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Decompresses and parses the output of [`encode`].
///
/// # Errors
///
/// The data is truncated, fails its checksum, has more than `max_json` bytes of JSON, or is not a `T`.
pub fn decode<T: DeserializeOwned>(data: &[u8], max_json: usize) -> io::Result<T> {
    let mut json = Vec::new();
    GzDecoder::new(data).take(max_json as u64 + 1).read_to_end(&mut json)?;
    if json.len() > max_json {
        return Err(io::Error::other(format!("the JSON has more than {max_json} bytes")));
    }
    // Other callers parse the same types from `str`, and `from_slice` would compile each parser again.
    Ok(serde_json::from_str(str::from_utf8(&json).map_err(io::Error::other)?)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_directions_have_the_same_limit() {
        let data = encode(&12345, 5, Compression::fast()).expect("it fits");
        assert_eq!(decode::<u32>(&data, 5).ok(), Some(12345));
        assert_eq!(encode(&12345, 4, Compression::fast()), None);
        // A prefix of this JSON is valid too, so the decoder must not just stop at the limit.
        assert!(decode::<u32>(&data, 3).is_err());
    }
}
