//! Access to the guest's memory, which its processors can change at any moment.

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the address is outside the guest's memory")]
pub struct Fault;

/// The guest's physical memory. An aligned access of four bytes must be atomic.
///
/// The address comes from the guest, so adding the length to it can overflow.
pub trait Memory {
    fn read(&mut self, address: u64, bytes: &mut [u8]) -> Result<(), Fault>;
    fn write(&mut self, address: u64, bytes: &[u8]) -> Result<(), Fault>;
}

impl dyn Memory + '_ {
    pub(super) fn read_words<const N: usize>(&mut self, base: u64, offset: u64) -> Result<[u32; N], Fault> {
        let mut words = [[0; 4]; N];
        self.read(base.checked_add(offset).ok_or(Fault)?, words.as_flattened_mut())?;
        Ok(words.map(u32::from_le_bytes))
    }

    pub(super) fn write_words<const N: usize>(
        &mut self,
        base: u64,
        offset: u64,
        words: [u32; N],
    ) -> Result<(), Fault> {
        self.write(base.checked_add(offset).ok_or(Fault)?, words.map(u32::to_le_bytes).as_flattened())
    }
}

/// Combines the low and the high half of an address.
pub(super) fn join([low, high]: [u32; 2]) -> u64 {
    u64::from(high) << 32 | u64::from(low)
}

pub(super) fn split(address: u64) -> [u32; 2] {
    [address as u32, (address >> 32) as u32]
}
