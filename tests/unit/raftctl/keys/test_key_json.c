/* The JSON that `import` reads. "YQ==" is "a", "Yg==" is "b", and "MQ==" is "1". */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <string.h>

#include "client/terminal.h"
#include "raftctl/keys/key_json.h"

/* In these texts, ' stands for a quote. */
#define ETCD "{'header':{'cluster_id':18446744073709551615,'revision':5}"
#define A "{'key':'YQ==','create_revision':2,'mod_revision':2,'version':1,'value':'MQ=='}"
#define B "{'key':'Yg==','create_revision':3,'mod_revision':3,'version':1,'value':'MQ=='}"
#define OURS(key)                                                                                  \
    "{'key':'" key "','value':'MQ==','create_revision':2,'mod_revision':2,'version':1}"

struct row {
    const char *text, *want;
};

static const struct row accepted[] = {
    {"{'kvs':[{'key':'YQ==','value':'MQ=='},{'key':'Yg=='}],'header':{}}", "a=1 b= "},
    {"{'kvs':[{'key':'YQ==','value':'\\u0001'}],'more':false,'revision':1}", "YQ===\\x01 "},
    {ETCD ",'kvs':[" A "," B "],'count':2}\n", "a=1 b=1 "},
    {ETCD "}", ""},
    {ETCD ",'kvs':null,'count':'0','more':false}", ""},
    {ETCD ",'kvs':[" A ",{'key':'Yv8='},{'key':'AA==','value':'AP8K'}]}",
     "a=1 b\\xff= \\x00=\\x00\\xff\\n "},
    {ETCD ",'kvs':[{'key':'YQ==','lease':8327897549989957385},{'key':'Yg==','lease':'-7'}]}",
     "leased a, b"},
    {ETCD ",'kvs':[{'key':'YQ==','value':'MQ==','lease':0},{'key':'Yg==','lease':'0'}]}",
     "a=1 b= "},
    {ETCD ",'kvs':[" A "],'more':true,'count':2}" ETCD ",'kvs':[" B "],'count':1}", "a=1 b=1 "},
    {ETCD ",'kvs':[" A "],'more':true,'count':'2'}" ETCD ",'kvs':[" A "," B "],'count':'2'}",
     "a=1 a=1 b=1 "},
    {"\xef\xbb\xbf[\r\n\t" ETCD ",'kvs':[" A "]},\r\n\t" ETCD "}]\r\n\xef\xbb\xbf[]", "a=1 "},
    {"{\t'header':{},'kvs':[" A "]}", "a=1 "},
    {ETCD ",'kvs':[" A "]}\t\n", "a=1 "},
    {"{'revision':3,'kvs':[" OURS("YQ==") "],'more':false}", "YQ===MQ== "},
    {"{'revision':3,'kvs':[{'key_base64':'/w==','value':'\\u0000'},{'key':'b','value_base64':''}]}",
     "\\xff=\\x00 b= "},
    {"{'revision':3,'kvs':[{'key':'a','value':'','lease':'e0'}]}", "leased a"},
    {"{'revision':3,'kvs':[" OURS("a") "],'more':true,'next':'b'}\n"
                                       "{'revision':3,'kvs':[" OURS("b") "],'more':false}",
     "a=MQ== b=MQ== "},
    {OURS("name") "\n" OURS("a") "\n", "name=MQ== a=MQ== "},
    {"{'key':'name','mod_revision':2,'value':''}{'key':'a','mod_revision':2,'value':''}",
     "name= a= "},
};

static const struct row refused[] = {
    {ETCD ",'kvs':[" A "],'more':true,'count':2}", "line 1: the list is incomplete"},
    {ETCD ",'kvs':[" A "],'more':true,'count':9}" ETCD ",'kvs':[" B "],'count':1}", "incomplete"},
    {"{'revision':3,'kvs':[" OURS("a") "],'more':true}", "incomplete"},
    {"{'revision':3,'kvs':[],'more':true,'next':'a'}{'revision':3,'kvs':[" OURS("b") "]}",
     "incomplete"},
    {ETCD ",'kvs':[" A "]}\n" ETCD ",'kvs':[{'key':'Yg=='}]}", "line 2: no key of the list has a"},
    {"{'revision':3,'kvs':[{'key':'a','size':1}]}", "without --keys-only"},
    {ETCD ",'count':'5'}", "without --count-only"},
    {ETCD ",'members':[]}", "not a list of keys"},
    {ETCD ",'kvs':{}}", "nothing was imported"},
    {"{'error':'etcdserver: no leader','code':14}", "is an error message"},
    {"[{'key':'consul/a','flags':0,'value':'MQ=='}]", "not a list of keys"},
    {"[1]", "not a list of keys"},
    {"{'kvs':[" A "]}", "neither etcd's header nor a revision"},
    {"\n[" A "," B "]", "line 2: this key is outside its list"},
    {"{'key':'Yg==','mod_revision':2}", "outside its list"},
    {ETCD ",'kvs':[" A ",{'key':'app/a','value':'MQ=='}]}", "key number 2 lacks a key or a value"},
    {ETCD ",'kvs':[{'key':'YQ==','value':1}]}", "in base64"},
    {ETCD ",'kvs':[{'key':'AHJhZnRkL3g=','value':'MQ=='}]}", "key '\\x00raftd/x': keys that begin"},
    {ETCD ",'kvs':[" A "]}\n" ETCD ",'kvs':[" A,
     "line 2: the JSON that begins here ends too early"},
    {OURS("name") "\n" OURS("port") "\n", "line 1: all keys and values could be base64"},
    {ETCD "}\n{\n'a':1,,", "line 3: invalid JSON"},
    {"{'revision':1,'kvs':[] 'more':true}", "column 24: ',' or '}' expected"},
    {"{'revision':1,'kvs':[],'kvs':[]}", "duplicate"},
    {"{'revision':1,'kvs':[{'key':'a','value':'1'},]}", "invalid JSON"},
    {"{'revision':1,'kvs':[{'key':'a','value':'1'}", "ends too early"},
    {"{'revision':1,'kvs':[{'key':'YQ==','value':''}],'header':{}}", "header behind them"},
    {ETCD "}\nError: context deadline exceeded", "line 2: invalid JSON"},
};

static bool read_few_bytes(struct json_stream *s)
{
    const struct buf *json = s->arg;
    const ptrdiff_t left = (const char *)json->data + json->size - s->end;

    s->end += left < 3 ? left : 3;
    return left > 3;
}

static int accept_size(void *, uint64_t, struct ctl_error *)
{
    return 0;
}

/* `got` gets the keys, or the error. */
static int read_text(const char *text, struct buf *got)
{
    struct key_list list = {0};
    struct ctl_error e;
    struct buf json = BUF_INIT;

    for (const char *c = text; *c; c++) {
        buf_put_u8(&json, *c == '\'' ? '"' : (uint8_t)*c);
    }
    assert_true(key_json_is_json_input(buf_str(&json), json.size));
    struct json_stream stream = {buf_str(&json), buf_str(&json), read_few_bytes, &json, .line = 1};
    int code = key_json_read(&(struct key_json_input){&stream, accept_size}, &list, &e);
    for (uint32_t i = 0; code == 0 && i < list.count; i++) {
        terminal_put_escaped(got, list.items[i].key->data, list.items[i].key->size);
        buf_put_u8(got, '=');
        terminal_put_escaped(got, list.items[i].value->data, list.items[i].value->size);
        buf_put_u8(got, ' ');
    }
    buf_printf(got, "%s%s", list.skipped_leased_count ? "leased " : "",
               code ? e.message : buf_str(&list.skipped_leased_names));
    key_list_done(&list);
    buf_done(&json);
    return code;
}

static void keys_are_read(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof accepted / sizeof accepted[0]; i++) {
        struct buf got = BUF_INIT;
        (void)read_text(accepted[i].text, &got);
        assert_string_equal(buf_str(&got), accepted[i].want);
        buf_done(&got);
    }
}

static void doubtful_files_are_refused(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        struct buf got = BUF_INIT;
        if (read_text(refused[i].text, &got) == 0 || !strstr(buf_str(&got), refused[i].want)) {
            fail_msg("%s: %s", refused[i].text, buf_str(&got));
        }
        buf_done(&got);
    }
}

static void a_key_of_a_text_may_look_like_json(void **state)
{
    static const char *const texts[] = {
        "", "a\t{}", "{a}\t1", "{a}\t", "[1]\t2", "{\"a\":1}\tb", "{\"a\":1,\"b\":2}\tc", "# {\n"};

    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        assert_false(key_json_is_json_input(texts[i], strlen(texts[i])));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(keys_are_read),
        cmocka_unit_test(doubtful_files_are_refused),
        cmocka_unit_test(a_key_of_a_text_may_look_like_json),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
