//! Rules that hold for any order of events and any shapes of transfers.

use holm_screen::usb::passed::{Outcome, Speed};
use proptest::collection::vec;
use proptest::prelude::*;

use crate::driver::*;
use crate::machine::{BASE, Machine, image};
use crate::scripts::transfer;
use crate::wire::{FROM_DEVICE, PACKET_BYTES, TO_DEVICE, Wire};

proptest! {
    #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn no_guest_breaks_the_controller(data in vec(any::<u8>(), 0..1500)) {
        crate::guest::run(&data);
    }

    #[test]
    fn no_device_breaks_the_controller(data in vec(any::<u8>(), 0..600)) {
        crate::device::run(&data);
    }

    /// The guest stops and restarts the endpoint whenever the device has moved some packets.
    #[test]
    fn no_data_of_a_passed_device_is_lost_or_repeated(
        is_in: bool,
        mut ends in vec(0..=300_000_u32, 0..20),
        stops in vec(0..40_usize, 0..8),
    ) {
        let mut driver = Machine::start();
        let mut wire = Wire::plug(&mut driver.bus, 2, Speed::High);
        let slot = wire.enumerate(&mut driver);
        let (endpoint, address) = if is_in { (IN, FROM_DEVICE) } else { (OUT, TO_DEVICE) };
        if !is_in {
            driver.bus.write_memory(BASE + BUFFER, &image(0, 300_000));
        }
        ends.extend([0, 0x1_0000, 0x2_0000, 0x3_0000, 0x4_0000, 300_000]);
        ends.sort_unstable();
        for pair in ends.windows(2) {
            driver.push(slot, endpoint, trb(NORMAL, BASE + BUFFER + u64::from(pair[0]), pair[1] - pair[0], CHAIN));
        }
        driver.submit(slot, endpoint, &[trb(EVENT_DATA, 7, 0, IOC)]);
        for packets in stops {
            wire.take_orders(&mut driver.bus);
            let stop = driver.submit(0, 0, &[trb(STOP_ENDPOINT, 0, 0, 0).to(slot, endpoint)])[0];
            wire.complete(&mut driver.bus, address, packets * usize::from(PACKET_BYTES), Outcome::Cancelled);
            prop_assert_eq!(driver.event(|event| event.parameter == stop).code(), SUCCESS);
            prop_assert_eq!(driver.transfer_event(slot, endpoint).code(), STOPPED);
            driver.submit(slot, endpoint, &[]);
        }
        wire.take_orders(&mut driver.bus);
        while !wire.requests.is_empty() {
            wire.complete(&mut driver.bus, address, usize::MAX, Outcome::Done);
        }
        let event = driver.transfer_event(slot, endpoint);
        prop_assert_eq!((event.parameter, event.code(), event.length()), (7, SUCCESS, 300_000));
        let arrived = if is_in { driver.bytes(BASE + BUFFER, 300_000) } else { wire.received };
        prop_assert!(arrived == image(0, 300_000));
    }

    #[test]
    fn any_chain_receives_the_image(block in 0..400_u32, mut ends in vec(0..=163_840_u32, 0..30)) {
        let mut driver = Machine::start();
        let slot = driver.enumerate(CD_1);
        driver.begin_scsi(slot, &read_10(block, 80), 163_840);
        ends.extend([0, 0x1_0000, 0x2_0000, 163_840]);
        ends.sort_unstable();
        for pair in ends.windows(2) {
            driver.push(slot, IN, trb(NORMAL, BASE + BUFFER + u64::from(pair[0]), pair[1] - pair[0], CHAIN | ISP));
        }
        prop_assert_eq!(transfer(&mut driver, slot, IN, &[trb(EVENT_DATA, 7, 0, IOC)]), [(7, SUCCESS, 163_840)]);
        prop_assert!(driver.bytes(BASE + BUFFER, 163_840) == image(2048 * u64::from(block), 163_840));
    }

    /// One processor submits commands between the steps of Linux's interrupt handler on another one.
    #[test]
    fn no_interrupt_is_lost(pauses in vec(0..8_usize, 1..60)) {
        enum Handler { Idle, Reading, Leaving }
        let mut driver = Machine::start();
        let (mut handler, mut submitted, mut completed) = (Handler::Idle, Vec::new(), Vec::new());
        for steps in pauses.into_iter().chain([200]) {
            submitted.extend(driver.submit(0, 0, &[trb(NO_OP_COMMAND, 0, 0, 0)]));
            for _ in 0..steps {
                match handler {
                    Handler::Idle => {
                        if driver.bus.controller.take_interrupt() && driver.bus.read_register(USBSTS) & 8 != 0 {
                            driver.bus.write_register(USBSTS, 8);
                            handler = Handler::Reading;
                        }
                    }
                    Handler::Reading => match driver.pop_event() {
                        Some(event) => completed.extend((event.kind() == COMMAND_EVENT).then_some(event.parameter)),
                        None => handler = Handler::Leaving,
                    },
                    Handler::Leaving => {
                        driver.acknowledge();
                        handler = Handler::Idle;
                    }
                }
            }
        }
        prop_assert_eq!(completed, submitted);
    }
}
