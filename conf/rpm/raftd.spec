# scripts/build-release defines raftd_version, and raftd_tree: a directory with the finished files.
# The scriptlets use no macros, so that they are the same on RHEL and on SUSE.

# Each rpm can read these formats.
%global _binary_payload w9.gzdio
%global _binary_filedigest_algorithm 8

# The files stay as they are, and the build host leaves no trace.
%global __os_install_post %{nil}
%global debug_package %{nil}
%global _build_id_links none
%global _buildhost localhost
%global source_date_epoch_from_changelog 0
%global use_source_date_epoch_as_buildtime 1

# `rpm --excludedocs` leaves out only what %%files marks as documentation, and keeps what users run, load or copy.
%global __docdir_path /usr/share/man

Name: raftd
Version: %{raftd_version}
Release: 1
Summary: Small Raft coordination daemon
Group: System/Daemons
# raftd is under the first. The others are the main licences of the static libraries.
License: MIT AND Apache-2.0 AND BSD-2-Clause AND BSD-3-Clause AND ISC AND LGPL-2.1-or-later AND OLDAP-2.8 AND X11 AND Zlib
# The programs are static, and the examples must not bring in their interpreters.
AutoReqProv: no
Requires: coreutils grep sed systemd
Requires(post): coreutils sed systemd
Requires(preun): grep systemd

%description
raftd runs on each of three or five hosts, beside the services that need one
active copy. It gives them locks and elections with fencing tokens, and
replicates a small key-value state. It needs Linux 5.8 or later.

It replaces etcd, Consul or ZooKeeper if you use them only for an election, a
few keys and safe rolling restarts. Clients of etcd can use it unmodified.

%install
mkdir -p "%{buildroot}"
cp -a "%{raftd_tree}/." "%{buildroot}"

# The package owns nothing in /etc/raftd and /var/lib/raftd. So rpm never deletes, renames or changes the mode of
# the configuration, a key or the data.
%files
%defattr(-,root,root,-)
%config(noreplace) /etc/needrestart/conf.d/raftd.conf
/usr/bin/raftctl
/usr/sbin/raftd
/usr/lib/firewalld/services/raftd.xml
/usr/lib/systemd/system/raftd*
/usr/lib/sysusers.d/raftd.conf
/usr/share/raftd
/usr/share/bash-completion/completions/raftctl
/usr/share/fish/vendor_completions.d/raftctl.fish
/usr/share/zsh/site-functions/_raftctl
%dir /usr/share/doc/raftd
/usr/share/doc/raftd/ansible
/usr/share/doc/raftd/examples
/usr/share/doc/raftd/grafana
/usr/share/doc/raftd/prometheus
%doc /usr/share/doc/raftd/*.md
%doc /usr/share/doc/raftd/pictures
%doc /usr/share/doc/raftd/reference
%doc /usr/share/man/man*/*
%license /usr/share/licenses/raftd

%post
# $1 is 1 at an installation, and more at an upgrade or a downgrade. Neither starts or restarts a unit.
. /usr/share/raftd/package-functions
umask 022
status=0
fail() {
    echo "raftd: $*" >&2
    status=1
}
systemd-sysusers raftd.conf || fail "cannot make the user raftd; run 'systemd-sysusers raftd.conf' again"
if [ "$1" -eq 1 ] && needs_configuration; then
    create_configuration /usr/share/raftd/raftd.conf /etc/raftd/raftd.conf ||
        fail "cannot write /etc/raftd/raftd.conf; is its disk full or read-only? Then remove raftd, and install it again"
fi
mkdir -p /etc/raftd/locks || echo "raftd: create /etc/raftd/locks yourself if you use raftd-lock@.service" >&2
name_other_units "" >&2
if systemd_runs; then systemctl daemon-reload; fi
if [ "$1" -eq 1 ]; then
    systemctl --quiet enable raftd.service || echo "raftd: raftd.service is not enabled, so it does not start at boot" >&2
    echo "raftd is installed and not started."
fi
# No requirement can name the kernel that runs.
case $(uname -r) in
[1-4].* | 5.[0-7].*) echo "raftd: warning: this host runs Linux $(uname -r). Boot Linux 5.8 or later before you start raftd." >&2 ;;
esac
say_next_steps
exit $status

%preun
# $1 is 0 only at a removal. A failure here would make the package impossible to remove.
[ "$1" -eq 0 ] && [ -f /usr/share/raftd/package-functions ] || exit 0
. /usr/share/raftd/package-functions
stop_units systemctl
disable_units
say_what_is_kept
name_gates ""
name_firewall_zones ""
exit 0

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || true
