use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;

use super::*;
use crate::cd::MAX_TRANSFER_BYTES;

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn every_command_reaches_its_status(
        size_bytes in select(&[0, 1, CD_BYTES, DVD_BYTES, u64::MAX][..]),
        mut cdb in vec(prop_oneof![6 => Just(0), 2 => 0..4u8, 1 => Just(0xff), 1 => any::<u8>()], 16),
        flags in select(&[IN, IN, OUT][..]),
        len in 1..5000usize,
    ) {
        for operation in 0..=255 {
            let mut drive = loaded(size_bytes);
            cdb[0] = operation;
            drive.send(&cdb, flags, len);
            if flags == IN {
                drive.receive(len);
            } else {
                drive.bulk_out(&vec![cdb[15]; len]).unwrap();
            }
            let (status, residue) = drive.finish();
            prop_assert!(status <= 2 && residue <= len);
            drive.send(&[3, 0, 0, 0, 3], IN, 3);
            prop_assert_eq!(drive.receive(3)[2] != 0, status == 1);
        }
    }

    /// Media differ by a shift of their contents. Completions arrive late, repeatedly and in any order.
    #[test]
    fn guest_reads_only_the_medium_that_it_has_noticed(steps in vec((0..20u8, 1..=MAX_TRANSFER_BYTES), 200)) {
        let mut drive = loaded(CD_BYTES);
        drive.run(READY).unwrap();
        let (mut medium, mut known_medium) = (0, 0);
        let (mut offset, mut len, mut received, mut reads) = (0, 0, Vec::new(), Vec::new());
        for (step, number) in steps {
            match step {
                0 => {
                    medium += 1;
                    drive.insert(CD_BYTES);
                }
                1 => {
                    drive.reset();
                    len = 0;
                }
                2..6 => reads.extend(drive.wanted_read().map(|read| (read, medium))),
                6..12 => {
                    if let Some((read, medium)) = reads.iter().rev().nth(number % 3) {
                        drive.complete_read(read.id, Some(image(read.offset + medium, read.len)));
                    }
                }
                _ if len == 0 => {
                    let (first, count) = (number % 800, [1, 64, 65, 130][number % 4]);
                    (offset, len, received) = (first as u64 * 2048, count * 2048, Vec::new());
                    drive.send(&read_12(first as u32, count as u32), IN, len);
                }
                _ if received.len() < len => {
                    if let BulkIn::Data(data) = drive.bulk_in(number) {
                        prop_assert_eq!(data.len(), number.min(len - received.len()));
                        received.extend(data);
                    }
                }
                _ => {
                    let (status, residue) = drive.finish();
                    prop_assert!(received == [image(offset + known_medium, len - residue), vec![0; residue]].concat());
                    prop_assert_eq!(status == 0, residue == 0);
                    if status != 0 {
                        prop_assert_ne!(known_medium, medium);
                        prop_assert_eq!(drive.sense(), [6, 0x28, 0]);
                        known_medium = medium;
                    }
                    len = 0;
                }
            }
        }
    }
}
