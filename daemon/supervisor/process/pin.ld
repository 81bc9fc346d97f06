/* A static raftctl has over 10 MB, which pin.c could not lock within an RLIMIT_MEMLOCK of 8 MB.
 * This script puts the code of the largest libraries into one range, and pin.c leaves that range
 * out. */
SECTIONS
{
    .unpinned : {
        pin_gap_start = .;
        *libcrypto.a:*(.text .text.*)
        *libssl.a:*(.text .text.*)
        *libzstd.a:*(.text .text.*)
        pin_gap_end = .;
    }
}
INSERT AFTER .text;
