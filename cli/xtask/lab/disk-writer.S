/* A guest for Cloud Hypervisor that counts, and writes each number to the second sector of its last disk. It waits for
   every write to complete. The host therefore sees on that disk whether the guest runs.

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

write:
    incl sector
    mov sector, %eax
    mov %ax, available + 2          /* every entry of the ring names descriptor 0 */
    movw $0, NOTIFY(%ebx)
wait:
    cmp used + 2, %ax
    jne wait
    jmp write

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
sector:
    .zero 512
result:
    .byte 0
