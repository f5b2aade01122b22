/* A guest for Cloud Hypervisor that counts, and writes each number to the second sector of its last disk. It waits for
   every write to complete. The host therefore sees on that disk whether the guest runs. It sleeps between writes,
   because a busy guest starves the daemon on the only CPU of an emulated host.

   The guest starts by the PVH protocol, in 32-bit mode without paging. The disk is a virtio 1.0 PCI device. */

/* Offsets in the device's first BAR, as Cloud Hypervisor lays it out. */
#define FEATURE_SELECT 0x08
#define FEATURES       0x0c
#define STATUS         0x14
#define QUEUE_SIZE     0x18
#define QUEUE_ENABLE   0x1c
#define QUEUE_DESC     0x20
#define QUEUE_AVAIL    0x28
#define QUEUE_USED     0x30
#define NOTIFY         0x6000

#define VIRTIO_BLOCK   0x10421af4

/* Registers of the local APIC. Its timer counts nanoseconds. */
#define APIC_END_OF_INTERRUPT 0xfee000b0
#define APIC_SPURIOUS         0xfee000f0
#define APIC_TIMER            0xfee00320
#define APIC_TIMER_COUNT      0xfee00380
#define APIC_TIMER_DIVISOR    0xfee003e0
#define TIMER_VECTOR          32

/* Reads the PCI configuration register that %ecx addresses into %eax. */
.macro read_pci
    mov %ecx, %eax
    mov $0xcf8, %dx
    out %eax, %dx
    mov $0xcfc, %dx
    in %dx, %eax
.endm

.section .note.Xen, "a", @note
.balign 4
    .long 4, 4, 18                  /* XEN_ELFNOTE_PHYS32_ENTRY */
    .asciz "Xen"
    .long _start

.text
.code32
.globl _start
_start:
    cli
    mov $0x80010000, %ecx           /* behind the last device of bus 0 */
find_disk:
    sub $0x800, %ecx
    read_pci
    cmp $VIRTIO_BLOCK, %eax
    jne find_disk
    add $0x10, %ecx                 /* the first BAR */
    read_pci
    and $~0xf, %eax
    mov %eax, %ebx

    movb $3, STATUS(%ebx)           /* ACKNOWLEDGE, DRIVER */
    movl $1, FEATURE_SELECT(%ebx)
    movl $1, FEATURES(%ebx)         /* VIRTIO_F_VERSION_1 */
    movb $11, STATUS(%ebx)          /* and FEATURES_OK */
    movw $4, QUEUE_SIZE(%ebx)
    movl $descriptors, QUEUE_DESC(%ebx)
    movl $available, QUEUE_AVAIL(%ebx)
    movl $used, QUEUE_USED(%ebx)
    movw $1, QUEUE_ENABLE(%ebx)
    movb $15, STATUS(%ebx)          /* and DRIVER_OK */

    lgdt segments_pointer
    lidt gates_pointer
    mov $write, %eax
    mov %ax, timer_gate
    shr $16, %eax
    mov %ax, timer_gate + 6
    movl $0x1ff, APIC_SPURIOUS      /* enables the APIC */
    movl $0xb, APIC_TIMER_DIVISOR   /* 1 */
    movl $(0x20000 + TIMER_VECTOR), APIC_TIMER /* periodic */
    movl $250000000, APIC_TIMER_COUNT

write:                              /* also handles the timer, and never returns */
    mov $stack, %esp
    movl $0, APIC_END_OF_INTERRUPT
    incl sector
    mov sector, %eax
    mov %ax, available + 2          /* every entry of the ring names descriptor 0 */
    movw $0, NOTIFY(%ebx)
wait:
    cmp used + 2, %ax
    jne wait
    sti
sleep:
    hlt
    jmp sleep

.data
.balign 16
descriptors:                        /* address, length, flags (1: has a next one, 2: the device writes), next */
    .long header, 0, 16;  .word 1, 1
    .long sector, 0, 512; .word 1, 2
    .long result, 0, 1;   .word 2, 0
    .zero 16
header:
    .long 1, 0                      /* VIRTIO_BLK_T_OUT */
    .quad 1                         /* the sector's number */
available:
    .word 1                         /* no interrupts */
    .zero 14
used:
    .zero 48
sector:                             /* the number, and a text that a packet capture can be searched for */
    .long 0
    .ascii "private data of the guest"
    .org sector + 512
result:
    .byte 0

.balign 8
segments:
    .quad 0, 0x00cf9b000000ffff     /* selector 8: all memory as code */
segments_pointer:
    .word 15; .long segments
gates:
    .zero TIMER_VECTOR * 8
timer_gate:                         /* low half of the address, selector, kind, high half */
    .word 0, 8, 0x8e00, 0
gates_pointer:
    .word TIMER_VECTOR * 8 + 7; .long gates
    .zero 64
stack:
