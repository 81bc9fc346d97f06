#include "supervisor/lockfile/keepalived_keywords.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>

static const struct {
    const char *words, *advice; /* a blank before and after each word */
} rows[] = {
    {" timeout script_timeout ",
     "did you mean \"check-timeout\"? The time until a failed host loses the lock is \"ttl\""},
    {" fall retries ", "did you mean \"check-failures\"?"},
    {" rise ", "delete it: one check that passes is enough"},
    {" script vrrp_script track_script track_process vrrp_track_process track_file healthcheck ",
     "write check = COMMAND, with a command that passes while the service works"},
    {" virtual_ipaddress virtual_ipaddress_excluded vip virtual_ip ip addresses ",
     "write address = IP/BITS, with one line for each address"},
    {" dev device ", "did you mean \"interface\"?"},
    {" service services ", "did you mean \"unit\"?"},
    {" priority state weight preempt preempt_delay master ",
     "hosts have no priorities. To keep the lock on one member, write prefer = MEMBER on all "
     "hosts"},
    {" nopreempt ", "delete it: without \"prefer\", a lock does not move back"},
    {" advert_int ", "the time until a failed host loses the lock is \"ttl\", as in ttl = 3s"},
    {" notify_master notify_backup notify_fault notify_stop ",
     "write one line notify = SCRIPT. The script gets MASTER, BACKUP or FAULT as $3"},
    {" virtual_routes virtual_rules ", "add routes and rules in the script of \"notify\""},
    {" track_interface ", "write ready = COMMAND, with a command that tests the interface"},
    {" user script_user ", "scripts run as the user of raftctl. Begin the script with setpriv"},
    {" virtual_router_id router_id authentication auth_type auth_pass unicast_peer unicast_src_ip ",
     "delete it: the members of raftd know each other, and the lock's name is that of the file"},
    {" vrrp_instance vrrp_sync_group global_defs ",
     "this file has no blocks, only lines such as address = 10.0.0.100/24"},
};

const char *keepalived_keyword_advice(const char *text)
{
    char word[40];

    (void)snprintf(word, sizeof word, " %.*s ", (int)strcspn(text, " \t{"), text);
    for (char *c = word; *c; c++) {
        *c = (char)(*c == '-' ? '_' : tolower((unsigned char)*c));
    }
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (strstr(rows[i].words, word)) {
            return rows[i].advice;
        }
    }
    return NULL;
}
