//! The driver's upper half: enumeration, reports and SCSI commands.

use super::*;

const POWER_AND_RESET: u32 = 0x210;
const POWER_AND_ALL_CHANGES: u32 = 0xfe_0200;

impl<B: Bus> Driver<B> {
    pub fn reset_port(&mut self, port: u8) {
        self.bus.write_register(portsc(port), POWER_AND_RESET);
        self.bus.write_register(portsc(port), POWER_AND_ALL_CHANGES);
    }

    /// Prepares the input context with new rings. Each endpoint has an index, a type and a packet size.
    pub fn input_context(&mut self, slot: u8, port: u8, endpoints: &[(u8, u8, u16)]) -> u64 {
        let input = self.base + INPUT_CONTEXT;
        let mut added = 1_u32;
        for &(index, kind, packet_bytes) in endpoints {
            let ring = self.new_ring(slot, index);
            let second = u32::from(packet_bytes) << 16 | u32::from(kind) << 3 | 3 << 1;
            self.store(input + 32 * u64::from(index + 1), &[0, second, ring as u32, (ring >> 32) as u32, 8]);
            added |= 1 << index;
        }
        self.store(input, &[0, added]);
        self.store(input + 32, &[added.ilog2() << 27 | 3 << 20, u32::from(port) << 16]);
        input
    }

    pub fn address_command(&mut self, slot: u8, port: u8) -> Trb {
        self.bus.write_memory(self.base + 8 * u64::from(slot), &self.context_address(slot).to_le_bytes());
        trb(ADDRESS_DEVICE, self.input_context(slot, port, &[(CONTROL, 4, 64)]), 0, 0).to(slot, 0)
    }

    /// Configures the device on a port according to its descriptors, and returns its slot.
    pub fn enumerate(&mut self, port: u8) -> u8 {
        self.reset_port(port);
        let slot = self.command(trb(ENABLE_SLOT, 0, 0, 0)).slot();
        let address = self.address_command(slot, port);
        assert_eq!(self.command(address).code(), SUCCESS);
        let configuration = self.control(slot, setup(0x8006, 0x200, 0, 255)).unwrap();
        assert_eq!(configuration.len(), usize::from(configuration[2]));
        let (mut rest, mut endpoints) = (&configuration[..], Vec::new());
        while let Some(length) = rest.first() {
            if let [7, 5, address, kind, low, high, ..] = *rest {
                endpoints.push((
                    address.rotate_left(1),
                    kind | address >> 7 << 2,
                    u16::from_le_bytes([low, high]),
                ));
            }
            rest = &rest[usize::from(*length)..];
        }
        let input = self.input_context(slot, port, &endpoints);
        assert_eq!(self.command(trb(CONFIGURE, input, 0, 0).to(slot, 0)).code(), SUCCESS);
        self.control(slot, setup(0x0009, 1, 0, 0)).unwrap();
        slot
    }

    /// Runs a request that sends no data. After a failure, it recovers the endpoint and returns the completion code.
    pub fn control(&mut self, slot: u8, request: Trb) -> Result<Vec<u8>, u32> {
        let (buffer, mut length) = (self.base + BUFFER, (request.parameter >> 48) as u32);
        match length {
            0 => self.submit(slot, CONTROL, &[request, trb(STATUS, 0, 0, IOC | DIR_IN)]),
            _ => self.submit(
                slot,
                CONTROL,
                &[request, trb(DATA, buffer, length, DIR_IN | ISP), trb(STATUS, 0, 0, IOC)],
            ),
        };
        loop {
            let event = self.transfer_event(slot, CONTROL);
            match event.code() {
                SHORT => length -= event.length(),
                SUCCESS => return Ok(self.bytes(buffer, length)),
                code => {
                    self.recover(slot, CONTROL);
                    return Err(code);
                }
            }
        }
    }

    /// Queues a transfer for one report.
    pub fn poll(&mut self, slot: u8) {
        self.submit(slot, IN, &[trb(NORMAL, self.base + REPORTS + 8 * u64::from(slot), 8, IOC)]);
    }

    /// Waits for a report, and polls again.
    pub fn report(&mut self, slot: u8) -> Vec<u8> {
        let event = self.transfer_event(slot, IN);
        self.report_of(&event)
    }

    pub fn report_of(&mut self, event: &Trb) -> Vec<u8> {
        let slot = event.slot();
        assert!(matches!(event.code(), SUCCESS | SHORT), "{event:x?}");
        let report = self.bytes(self.base + REPORTS + 8 * u64::from(slot), 8 - event.length());
        self.poll(slot);
        report
    }

    /// Transfers the start of the buffer in one TD, and returns the transferred length.
    fn bulk(&mut self, slot: u8, endpoint: u8, length: u32) -> u32 {
        for start in (0..length).step_by(0x1_0000) {
            let address = self.base + BUFFER + u64::from(start);
            self.push(slot, endpoint, trb(NORMAL, address, (length - start).min(0x1_0000), CHAIN));
        }
        self.submit(slot, endpoint, &[trb(EVENT_DATA, 0, 0, IOC)]);
        let event = self.transfer_event(slot, endpoint);
        assert!(matches!(event.code(), SUCCESS | SHORT), "{event:x?}");
        event.length()
    }

    pub fn begin_scsi(&mut self, slot: u8, cdb: &[u8], length: u32) {
        self.bus.write_memory(self.base + BUFFER, &command_wrapper(cdb, length));
        assert_eq!(self.bulk(slot, OUT, 31), 31);
    }

    /// Returns the residue and the status.
    pub fn finish_scsi(&mut self, slot: u8) -> (u32, u8) {
        assert_eq!(self.bulk(slot, IN, 13), 13);
        assert_eq!(self.bytes(self.base + BUFFER, 8), b"USBStag!");
        let [residue, status] = self.load(self.base + BUFFER + 8);
        (residue, status as u8)
    }

    /// Returns the data and the status.
    pub fn scsi(&mut self, slot: u8, cdb: &[u8], length: u32) -> (Vec<u8>, u8) {
        self.begin_scsi(slot, cdb, length);
        let received = if length == 0 { 0 } else { self.bulk(slot, IN, length) };
        let mut data = self.bytes(self.base + BUFFER, received);
        let (residue, status) = self.finish_scsi(slot);
        data.truncate((length - residue) as usize);
        (data, status)
    }

    /// Tries again after a unit attention.
    pub fn read_blocks(&mut self, slot: u8, block: u32, count: u16) -> Vec<u8> {
        let mut sense = Vec::new();
        for _ in 0..3 {
            if let (data, 0) = self.scsi(slot, &read_10(block, count), 2048 * u32::from(count)) {
                return data;
            }
            sense = self.scsi(slot, &[3, 0, 0, 0, 18, 0], 18).0;
        }
        panic!("the read failed with the sense data {sense:x?}");
    }
}
