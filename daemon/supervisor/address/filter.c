#include "supervisor/address/filter.h"

#include <errno.h>
#include <stddef.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <linux/bpf.h>
#include <linux/pkt_cls.h>

#include "base/crc.h"
#include "base/mem.h"
#include "base/mono.h"
#include "supervisor/address/netlink.h"

enum {
    FROM,
    UNTIL,
    PASS = INT16_MAX, /* as the target of a jump */
    TRIAL_MS = 250,
};

/* The offsets in a packet's header of the source address (egress) and the target address
 * (ingress). */
static const struct {
    int32_t arp, ipv4, ipv6;
} offsets[] = {[EGRESS] = {14, 12, 8}, [INGRESS] = {24, 16, 24}};

#define LONGER "use --ttl 3s or more"

/* ---- The program ---- */

#define SET(to, number) {BPF_ALU64 | BPF_MOV | BPF_K, to, 0, 0, number}
#define COPY(to, from) {BPF_ALU64 | BPF_MOV | BPF_X, to, from, 0, 0}
#define LOAD(size, to, from, offset) {BPF_LDX | BPF_MEM | (size), to, from, offset, 0}
#define CALL(function) {BPF_JMP | BPF_CALL, 0, 0, 0, BPF_FUNC_##function}
#define JUMP_IF(left, test, number, offset) {BPF_JMP32 | (test) | BPF_K, left, 0, offset, number}
#define PASS_IF(left, test, right) {BPF_JMP | (test) | BPF_X, left, right, PASS, 0}
#define END {BPF_JMP | BPF_EXIT, 0, 0, 0, 0}

static int bpf(enum bpf_cmd command, union bpf_attr *attr)
{
    const long result = syscall(SYS_bpf, command, attr, sizeof *attr);

    return result < 0 ? -errno : (int)result;
}

/* Loads the BPF program that drops the address's packets between the two times in `map`. Returns
 * its descriptor, or -errno. In the table of instructions, r1 is the packet, r0 a result, and r10
 * the end of the stack. */
static int load_program(const struct cidr *c, enum direction d, int map)
{
    const bool is_v4 = c->family == AF_INET;
    int32_t words[4] = {0};
    union bpf_attr attr;

    memcpy(words, c->bytes, cidr_address_bytes(c));
    /* clang-format off */
    struct bpf_insn code[] = {
        COPY(6, 1),
        CALL(ktime_get_boot_ns),
        {BPF_LD | BPF_DW, 1, BPF_PSEUDO_MAP_VALUE, 0, map}, {0},
        LOAD(BPF_DW, 2, 1, 8 * FROM), PASS_IF(0, BPF_JLT, 2),
        LOAD(BPF_DW, 2, 1, 8 * UNTIL), PASS_IF(0, BPF_JGE, 2),

        LOAD(BPF_W, 0, 6, offsetof(struct __sk_buff, protocol)), /* r2: where the address is */
        SET(2, is_v4 ? offsets[d].ipv4 : offsets[d].ipv6),
        JUMP_IF(0, BPF_JEQ, htons(is_v4 ? ETH_P_IP : ETH_P_IPV6), 2),
        SET(2, offsets[d].arp),
        JUMP_IF(0, BPF_JNE, is_v4 ? htons(ETH_P_ARP) : -1, PASS),

        {BPF_ST | BPF_MEM | BPF_DW, 10, 0, -16, 0}, {BPF_ST | BPF_MEM | BPF_DW, 10, 0, -8, 0},
        COPY(1, 6), COPY(3, 10), {BPF_ALU64, 3, 0, 0, -16}, /* BPF_ADD is 0 */
        SET(4, cidr_address_bytes(c)), SET(5, BPF_HDR_START_NET),
        CALL(skb_load_bytes_relative), /* after an error, the bytes are zeros */
        LOAD(BPF_W, 0, 10, -16), JUMP_IF(0, BPF_JNE, words[0], PASS),
        LOAD(BPF_W, 0, 10, -12), JUMP_IF(0, BPF_JNE, words[1], PASS),
        LOAD(BPF_W, 0, 10, -8), JUMP_IF(0, BPF_JNE, words[2], PASS),
        LOAD(BPF_W, 0, 10, -4), JUMP_IF(0, BPF_JNE, words[3], PASS),
        SET(0, TC_ACT_SHOT), END,
        SET(0, TC_ACT_UNSPEC), END, /* PASS: the next filter decides */
    };
    /* clang-format on */
    const int count = sizeof code / sizeof *code;

    for (int i = 0; i < count; i++) {
        code[i].off = (int16_t)(code[i].off == PASS ? count - 3 - i : code[i].off);
    }
    memset(&attr, 0, sizeof attr);
    attr.prog_type = BPF_PROG_TYPE_SCHED_CLS;
    attr.insn_cnt = (uint32_t)count;
    attr.insns = (uintptr_t)code;
    attr.license = (uintptr_t)"MIT";
    return bpf(BPF_PROG_LOAD, &attr);
}

static int create_map_and_programs(struct filter *f, const struct cidr *c)
{
    union bpf_attr attr;

    memset(&attr, 0, sizeof attr);
    attr.map_type = BPF_MAP_TYPE_ARRAY;
    attr.key_size = sizeof(uint32_t);
    attr.value_size = 2 * sizeof *f->drop_period;
    attr.max_entries = 1;
    attr.map_flags = BPF_F_MMAPABLE;
    const int map = bpf(BPF_MAP_CREATE, &attr);
    if (map < 0) {
        return map;
    }
    void *times = mmap(NULL, attr.value_size, PROT_READ | PROT_WRITE, MAP_SHARED, map, 0);
    int code = times == MAP_FAILED ? -errno : 0;
    for (enum direction d = EGRESS; code >= 0 && d <= INGRESS; d++) {
        code = f->bpf_program_fds[d] = load_program(c, d, map);
    }
    f->drop_period = code < 0 ? NULL : times;
    (void)close(map);
    return code < 0 ? code : 0;
}

/* Tests the loaded program, and returns true if it drops a packet from the address. It does not in
 * a time namespace, where it has another clock than this process. */
static bool self_test_drops_packet(const struct filter *f, const struct cidr *c)
{
    const bool is_v4 = c->family == AF_INET;
    const uint16_t protocol = htons(is_v4 ? ETH_P_IP : ETH_P_IPV6);
    uint8_t frame[ETH_ZLEN] = {0};
    union bpf_attr attr;
    mono_ms until;

    memcpy(frame + offsetof(struct ethhdr, h_proto), &protocol, sizeof protocol);
    memcpy(frame + ETH_HLEN + (is_v4 ? offsets[EGRESS].ipv4 : offsets[EGRESS].ipv6), c->bytes,
           cidr_address_bytes(c));
    do {
        until = mono_now_ms() + TRIAL_MS;
        filter_set_drop_period(f, until - TRIAL_MS, until);
        memset(&attr, 0, sizeof attr);
        attr.test.prog_fd = (uint32_t)f->bpf_program_fds[EGRESS];
        attr.test.data_in = (uintptr_t)frame;
        attr.test.data_size_in = sizeof frame;
        (void)bpf(BPF_PROG_TEST_RUN, &attr);
    } while (mono_now_ms() >= until);
    filter_set_drop_period(f, 0, 0);
    return attr.test.retval == TC_ACT_SHOT;
}

void filter_init(struct filter *f, const struct cidr *c)
{
    *f = (struct filter){.address = *c,
                         .tc_handle =
                             (uint32_t)hash64(0, c->bytes, cidr_address_bytes(c)) | 1U << 31U};
}

int filter_load(struct filter *f, struct ctl_error *e)
{
    const int code = create_map_and_programs(f, &f->address);

    if (code == -EPERM) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "a TTL below 3s with --address needs the capability CAP_BPF, for a filter "
                        "that silences the address. Run raftctl as root outside a user namespace, "
                        "add CAP_BPF to the capabilities of its unit, or " LONGER);
    }
    if (code || !self_test_drops_packet(f, &f->address)) {
        return ctl_fail(e, -RD_EINVALID,
                        "a TTL below 3s with --address needs a BPF filter, which does not work "
                        "here: %s. Use Linux 5.8 or later without a time namespace, or " LONGER,
                        code ? err_text(code) : "it has another clock");
    }
    return 0;
}

/* Sets the period in which the filter drops packets. The end is written first, so that the silence
 * does not end early if the process is killed between the two writes. */
void filter_set_drop_period(const struct filter *f, uint64_t from, uint64_t until)
{
    f->drop_period[UNTIL] = until * 1000000;
    f->drop_period[FROM] = from * 1000000;
}

/* ---- The interfaces ---- */

enum filter_attach_mode { CHECK, ATTACH, REPLACE };

/* Attaches the filter to one interface in one direction, or only checks that it could. Returns 0,
 * or -errno.
 *
 * A qdisc of the kind `ingress` would take the egress filter, too, but for the wrong direction, and
 * may have appeared since the interfaces were listed. An ingress filter is always replaced: it may
 * be needed only after the first put, so an existing one may be from an earlier process. */
static int attach(const struct filter *f, const struct sending_interface *to, enum direction d,
                  enum filter_attach_mode how)
{
    const struct filter_place at = {to->index, d, f->tc_handle};

    if (to->has_ingress_qdisc && d == EGRESS) {
        return -EINVAL;
    }
    if (how == CHECK) {
        return netlink_may_put_filter(at);
    }
    const int first = netlink_put_filter(at, f->bpf_program_fds[d], how == REPLACE || d == INGRESS);
    const int code = first == -EEXIST || to->has_ingress_qdisc ? 0 : netlink_add_clsact(to->index);

    if (code) {
        netlink_remove_filter(at);
    }
    return code || !first || first == -EEXIST ? code
                                              : netlink_put_filter(at, f->bpf_program_fds[d], true);
}

/* Returns true if the interface must have the egress filter, because it has the address or is in
 * its subnet. There, even an ARP request of this host would mislead the clients. */
static bool needs_egress(const struct filter *f, const struct sending_interface *to, uint32_t own)
{
    struct address_scan s = {0};

    return to->index == own || (to->is_up && (netlink_scan_addresses(&f->address, to->index, &s) ||
                                              s.subnet_interface));
}

/* Returns true if the interface needs the filter. For a link-local address only its own interface
 * does, because Linux answers for it only there. */
static bool needs_filter(const struct filter *f, const struct sending_interface *to, uint32_t own)
{
    return to->index == own || !cidr_is_link_local(&f->address);
}

static int attach_to_all(const struct filter *f, uint32_t own, enum filter_attach_mode how,
                         struct ctl_error *e)
{
    struct interface_list all = {.always_listed_index = own};
    struct net_interface link = {0};
    bool has_gap = false;
    int code = netlink_list_links(&all);

    for (enum direction d = EGRESS; d <= (has_gap ? INGRESS : EGRESS); d++) {
        for (uint32_t i = 0; code == 0 && i < all.count; i++) {
            const struct sending_interface *to = &all.items[i];

            code =
                needs_filter(f, to, own) && (d == EGRESS || to->is_up) ? attach(f, to, d, how) : 0;
            if (code == -EINVAL && d == EGRESS && !needs_egress(f, to, own)) {
                has_gap |= to->is_up;
                code = 0;
            }
            code = code && netlink_get_link(to->index, NULL, &link) != -ENODEV ? code : 0;
        }
    }
    mem_free(all.items);
    if (code == 0) {
        return 0;
    }
    return ctl_fail(e, -RD_EINVALID,
                    "cannot attach the filter for a TTL below 3s to %s: %s. %s, or " LONGER,
                    link.name[0] ? link.name : "the interfaces",
                    code == -EINVAL ? "its place is taken" : err_text(code),
                    code == -EINVAL ? "Replace a qdisc ingress there by clsact, and leave the "
                                      "priority 1 of its filters to BPF"
                                    : "Load the modules sch_ingress and cls_bpf");
}

int filter_check_attachable(const struct filter *f, uint32_t own, struct ctl_error *e)
{
    return attach_to_all(f, own, CHECK, e);
}

int filter_attach(const struct filter *f, uint32_t own, bool replaces, struct ctl_error *e)
{
    return attach_to_all(f, own, replaces ? REPLACE : ATTACH, e);
}

/* Attaches and removes a trial filter. Returns 0, or an error. The trial has a handle of its own,
 * because the holder may be on this host. */
int filter_trial_attach(const struct filter *f, uint32_t own, struct ctl_error *e)
{
    struct filter trial = *f;

    trial.tc_handle = (uint32_t)getpid() | 1U << 30U;
    const int code = attach_to_all(&trial, own, REPLACE, e);
    filter_remove(&trial, own);
    return code;
}

void filter_remove(const struct filter *f, uint32_t own)
{
    struct interface_list all = {.always_listed_index = own};

    (void)netlink_list_links(&all);
    for (uint32_t i = 0; i < all.count; i++) {
        for (enum direction d = EGRESS; d <= INGRESS && needs_filter(f, &all.items[i], own); d++) {
            netlink_remove_filter((struct filter_place){all.items[i].index, d, f->tc_handle});
        }
    }
    mem_free(all.items);
}
