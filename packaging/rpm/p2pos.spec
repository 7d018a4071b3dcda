# SPDX-License-Identifier: Apache-2.0
# Repackages the Debian build as an RPM (packaging/release.sh). `tree` contains the files, `upstream` and
# `revision` are the version, and `preinst` is the script of the Debian package.
Name:           p2pos
Version:        %{upstream}
Release:        %{revision}
Summary:        Cluster membership, failure detection and failover daemon
License:        Apache-2.0
Requires(pre):  shadow-utils
Conflicts:      systemd < 247
Recommends:     ca-certificates

%description
p2posd runs on every server of a cluster. It maintains a membership that the
administrators sign, detects failed members, and grants leases by quorum, so
that a service or a virtual IP runs on one server at a time. p2posctl is the
command-line tool that inspects and manages the cluster.

%install
cp -a %{tree}/. %{buildroot}
rm -rf %{buildroot}/usr/share/lintian
# The package owns only its own directories. The others belong to `filesystem`, with other modes.
(cd %{buildroot} && find usr ! -type d -printf '/%%p\n' -o -path '*/p2pos*' -printf '%%%%dir /%%p\n' | sort) >files

%pre -f %{preinst}
getent group p2pos >/dev/null || groupadd --system p2pos
getent passwd p2pos >/dev/null || useradd --system --gid p2pos --home-dir /var/lib/p2pos --no-create-home --shell /sbin/nologin p2pos
getent passwd p2pos-check >/dev/null || useradd --system --user-group --home-dir / --no-create-home --shell /sbin/nologin p2pos-check

%post
/usr/libexec/p2pos/p2pos-lifecycle replace || exit
/usr/libexec/p2pos/p2pos-lifecycle relink
[ ! -d /run/systemd/system ] || { systemd-tmpfiles --create p2pos.conf; systemctl daemon-reload; }
# The service does not start until `p2posctl init` or `join` has run.
[ "$1" -gt 1 ] || systemctl enable p2posd.service >/dev/null 2>&1 || :

%preun
[ "$1" -gt 0 ] || [ ! -x /usr/libexec/p2pos/p2pos-lifecycle ] || /usr/libexec/p2pos/p2pos-lifecycle stop

%postun
[ ! -d /run/systemd/system ] || systemctl daemon-reload || :
[ "$1" -eq 0 ] || [ ! -d /run/systemd/system ] || systemctl try-restart p2posd.service || :

%posttrans
/usr/libexec/p2pos/p2pos-lifecycle start || :
/usr/libexec/p2pos/p2pos-restart-standbys || :

%files -f files
%config(noreplace) /etc/needrestart/conf.d/p2pos.conf
