#include "raftctl/address/filter.h"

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
#include "raftctl/address/netlink.h"

enum {
    FROM,
    UNTIL,
    PASS = INT16_MAX, /* as the target of a jump */
    ARP_SOURCE = 14,  /* offsets in the header of a packet */
    IPV4_SOURCE = 12,
    IPV6_SOURCE = 8,
    TRIAL_MS = 250,
};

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

/* A table of instructions. r1 is the packet, r0 a result, and r10 the end of the stack. */
static int load_program(const struct cidr *c, int map)
{
    const bool is_v4 = c->family == AF_INET;
    int32_t words[4] = {0};
    union bpf_attr attr;

    memcpy(words, c->bytes, cidr_size(c));
    /* clang-format off */
    struct bpf_insn code[] = {
        COPY(6, 1),
        CALL(ktime_get_boot_ns),
        {BPF_LD | BPF_DW, 1, BPF_PSEUDO_MAP_VALUE, 0, map}, {0},
        LOAD(BPF_DW, 2, 1, 8 * FROM), PASS_IF(0, BPF_JLT, 2),
        LOAD(BPF_DW, 2, 1, 8 * UNTIL), PASS_IF(0, BPF_JGE, 2),

        LOAD(BPF_W, 0, 6, offsetof(struct __sk_buff, protocol)), /* r2: where the source is */
        SET(2, is_v4 ? IPV4_SOURCE : IPV6_SOURCE),
        JUMP_IF(0, BPF_JEQ, htons(is_v4 ? ETH_P_IP : ETH_P_IPV6), 2),
        SET(2, ARP_SOURCE),
        JUMP_IF(0, BPF_JNE, is_v4 ? htons(ETH_P_ARP) : -1, PASS),

        {BPF_ST | BPF_MEM | BPF_DW, 10, 0, -16, 0}, {BPF_ST | BPF_MEM | BPF_DW, 10, 0, -8, 0},
        COPY(1, 6), COPY(3, 10), {BPF_ALU64, 3, 0, 0, -16}, /* BPF_ADD is 0 */
        SET(4, cidr_size(c)), SET(5, BPF_HDR_START_NET),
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

static int load(struct filter *f, const struct cidr *c)
{
    union bpf_attr attr;

    memset(&attr, 0, sizeof attr);
    attr.map_type = BPF_MAP_TYPE_ARRAY;
    attr.key_size = sizeof(uint32_t);
    attr.value_size = 2 * sizeof *f->times;
    attr.max_entries = 1;
    attr.map_flags = BPF_F_MMAPABLE;
    const int map = bpf(BPF_MAP_CREATE, &attr);
    if (map < 0) {
        return map;
    }
    void *times = mmap(NULL, attr.value_size, PROT_READ | PROT_WRITE, MAP_SHARED, map, 0);
    f->program = times == MAP_FAILED ? -errno : load_program(c, map);
    f->times = f->program < 0 ? NULL : times;
    (void)close(map);
    return f->program < 0 ? f->program : 0;
}

/* In a time namespace, the program would have another clock than this process. */
static bool drops_a_packet(const struct filter *f, const struct cidr *c)
{
    const bool is_v4 = c->family == AF_INET;
    const uint16_t protocol = htons(is_v4 ? ETH_P_IP : ETH_P_IPV6);
    uint8_t frame[ETH_ZLEN] = {0};
    union bpf_attr attr;
    mono_ms until;

    memcpy(frame + offsetof(struct ethhdr, h_proto), &protocol, sizeof protocol);
    memcpy(frame + ETH_HLEN + (is_v4 ? IPV4_SOURCE : IPV6_SOURCE), c->bytes, cidr_size(c));
    do {
        until = mono_now_ms() + TRIAL_MS;
        filter_set(f, until - TRIAL_MS, until);
        memset(&attr, 0, sizeof attr);
        attr.test.prog_fd = (uint32_t)f->program;
        attr.test.data_in = (uintptr_t)frame;
        attr.test.data_size_in = sizeof frame;
        (void)bpf(BPF_PROG_TEST_RUN, &attr);
    } while (mono_now_ms() >= until);
    filter_set(f, 0, 0);
    return attr.test.retval == TC_ACT_SHOT;
}

void filter_init(struct filter *f, const struct cidr *c)
{
    *f = (struct filter){.handle = (uint32_t)hash64(0, c->bytes, cidr_size(c)) | 1U << 31U};
}

/* The trial has a handle of its own, because the holder may be on this host. */
int filter_load(struct filter *f, const struct cidr *c, struct ctl_error *e)
{
    const int code = load(f, c);

    if (code == -EPERM) {
        return ctl_fail(e, -RD_EPERMISSION,
                        "a TTL below 3s with --address needs the capability CAP_BPF, for a filter "
                        "that silences the address. Run raftctl as root outside a user namespace, "
                        "add CAP_BPF to the capabilities of its unit, or " LONGER);
    }
    if (code || !drops_a_packet(f, c)) {
        return ctl_fail(e, -RD_EINVALID,
                        "a TTL below 3s with --address needs a BPF filter, which does not work "
                        "here: %s. Use Linux 5.8 or later without a time namespace, or " LONGER,
                        code ? err_text(code) : "it has another clock");
    }
    const struct filter trial = {.program = f->program, .handle = (uint32_t)getpid() | 1U << 30U};
    const int refusal = filter_attach(&trial, 0, true, e);
    filter_remove(&trial, 0);
    return refusal;
}

/* In this order, the silence does not end early if the process is killed between the two. */
void filter_set(const struct filter *f, uint64_t from, uint64_t until)
{
    f->times[UNTIL] = until * 1000000;
    f->times[FROM] = from * 1000000;
}

/* ---- The interfaces ---- */

/* A qdisc of the kind `ingress` would take the filter, too, but for the wrong direction. */
static int attach(const struct filter *f, uint32_t index, bool replaces)
{
    const int first = netlink_put_filter(index, f->handle, f->program, replaces);
    const int code = first == -EEXIST ? 0 : netlink_put_hook(index);

    if (code) {
        netlink_remove_filter(index, f->handle);
    }
    return code || !first || first == -EEXIST
               ? code
               : netlink_put_filter(index, f->handle, f->program, true);
}

int filter_attach(const struct filter *f, uint32_t own, bool replaces, struct ctl_error *e)
{
    struct links all = {.own = own};
    struct link link = {0};
    int code = netlink_links(&all);

    for (uint32_t i = 0; code == 0 && i < all.count; i++) {
        code = attach(f, all.indexes[i], replaces);
        code = code && netlink_link(all.indexes[i], NULL, &link) != -ENODEV ? code : 0;
    }
    mem_free(all.indexes);
    if (code == 0) {
        return 0;
    }
    return ctl_fail(e, -RD_EINVALID,
                    "cannot attach the filter for a TTL below 3s to %s: %s. %s, or " LONGER,
                    link.name[0] ? link.name : "the interfaces", err_text(code),
                    code == -EINVAL ? "Replace a qdisc ingress there by clsact, and leave the "
                                      "priority 1 of its egress filters to BPF"
                                    : "Load the modules sch_ingress and cls_bpf");
}

void filter_remove(const struct filter *f, uint32_t own)
{
    struct links all = {.own = own};

    (void)netlink_links(&all);
    for (uint32_t i = 0; i < all.count; i++) {
        netlink_remove_filter(all.indexes[i], f->handle);
    }
    mem_free(all.indexes);
}
