//! Writes netlink attributes as nftables wants them: nested, padded to four bytes, numbers in network order.

/// Netlink attributes, one after another.
#[derive(Clone, Debug, Default)]
pub struct Attributes(pub Vec<u8>);

const NESTED: u16 = 1 << 15;

impl Attributes {
    pub fn bytes(mut self, kind: u16, value: &[u8]) -> Self {
        self.put(kind, value);
        self
    }

    pub fn number(self, kind: u16, value: u32) -> Self {
        self.bytes(kind, &value.to_be_bytes())
    }

    /// Adds a text that ends in a zero byte.
    pub fn text(self, kind: u16, value: &str) -> Self {
        let mut bytes = value.as_bytes().to_vec();
        bytes.push(0);
        self.bytes(kind, &bytes)
    }

    pub fn nested(self, kind: u16, value: &Self) -> Self {
        self.bytes(kind | NESTED, &value.0)
    }

    fn put(&mut self, kind: u16, value: &[u8]) {
        let length =
            u16::try_from(value.len() + 4).expect("attributes are split before they are 64 KiB long");
        self.0.extend(length.to_ne_bytes());
        self.0.extend(kind.to_ne_bytes());
        self.0.extend(value);
        self.0.resize(self.0.len().next_multiple_of(4), 0);
    }
}

/// Reads attributes: the kind, without its flags, and the value.
pub fn read(mut bytes: &[u8]) -> impl Iterator<Item = (u16, &[u8])> {
    std::iter::from_fn(move || {
        let header = bytes.get(..4)?;
        let length = usize::from(u16::from_ne_bytes([header[0], header[1]]));
        let kind = u16::from_ne_bytes([header[2], header[3]]) & 0x3fff;
        let value = bytes.get(4..length)?;
        bytes = bytes.get(length.next_multiple_of(4)..).unwrap_or_default();
        Some((kind, value))
    })
}

/// The value of the first attribute of this kind.
pub fn find(bytes: &[u8], kind: u16) -> Option<&[u8]> {
    read(bytes).find(|(found, _)| *found == kind).map(|(_, value)| value)
}

/// The value of the first attribute of this kind, as a 32-bit number.
pub fn find_number(bytes: &[u8], kind: u16) -> Option<u32> {
    find(bytes, kind)?.try_into().ok().map(u32::from_be_bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn attributes_are_read_as_they_were_written() {
        let inner = Attributes::default().number(1, 7);
        let written = Attributes::default().text(1, "abc").bytes(2, b"12345").nested(3, &inner);
        let read: Vec<_> = read(&written.0).collect();
        assert_eq!(read, [(1, &b"abc\0"[..]), (2, b"12345"), (3, &inner.0)]);
    }

    #[test]
    fn cut_attributes_end_the_reading() {
        let written = Attributes::default().text(1, "abc").0;
        assert_eq!(read(&written[..5]).count(), 0);
        assert_eq!(read(&[3, 0, 1, 0, 0, 0, 0, 0]).count(), 0, "shorter than its own header");
    }
}
