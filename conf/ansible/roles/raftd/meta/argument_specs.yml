argument_specs:
  main:
    short_description: Sets up a cluster of raftd with TLS, and runs applications and locks on it
    description:
      - Run the role as root, on all hosts of the group at once. Each step decides by what the hosts report, so you can repeat a run that has failed.
      - The tag C(raftd_install) installs the package, and restarts raftd in turns. C(raftd_members) forms the cluster, and changes its members.
        It also renews certificates.
        C(raftd_services) applies the settings, the applications and the locks.
    options:
      raftd_group:
        description: The group of the inventory that has all members of this cluster.
        default: raftd
      raftd_cluster:
        description: The name of the cluster. It cannot change later. The default is the name of the group.
      raftd_name:
        description:
          - The name of this member. Set it in the inventory, for one host.
          - The default is the host's name in the inventory. If that is an address such as 10.0.0.1, the member is called host-10-0-0-1.
      raftd_address:
        description: The address at which the other members reach this host, with or without a port. The default is C(ansible_host) with the port 7400.
      raftd_learner:
        type: bool
        description:
          - C(true) makes this host a learner, which has all data but no vote. C(false) makes it a voter.
          - With the setting C(replace_voter_after), raftd changes the roles, and this variable applies only when the host joins.
          - Without this variable, a new host becomes a voter, and a member stays what it is, also if its host is rebuilt.
      raftd_package:
        type: raw
        description:
          - The Debian package, the RPM or the release archive on the controller. This is a path, a pattern, or a list of those.
            The default is C(raftd*) beside the inventory.
          - Each host takes the file for its processor, of the kind that it has installed. A new host prefers the package of its system to the archive.
          - A newer or an older version replaces the installed one, and raftd restarts in turns.
            The role refuses a cluster or a package that is older than the previous release.
      raftd_ca_key:
        description:
          - The first run stores the key of the CA in this file on the controller. The default is C(ca.key) beside the inventory.
          - New hosts need that key. Keep it secret, for example with ansible-vault.
      raftd_certificate_names:
        type: list
        elements: str
        description: More host names or IP addresses for this host's certificate, for clients of HTTPS. A member gets them with its next renewal.
      raftd_renew_certificates:
        type: bool
        default: false
        description: Gives each member a new certificate and key, without a restart. Set it for one run, with C(-e).
      raftd_settings:
        type: dict
        description:
          - "More settings for raftd.conf, by section, as in C({raft: {election_timeout: 1s}}). The role replaces that file."
          - A list repeats its key. A mode such as '0660' has to be in quotes.
      raftd_applications:
        type: dict
        description:
          - The applications by name. Each has one of the keys C(file), C(command) and C(unit). A plain text stands for C(file).
          - C(file) is an executable file on the controller, which the role copies. Another file deploys that version, or rolls back to it.
          - C(command) is a program that the hosts have, with its arguments, as a list or as one text. It runs without a shell.
          - Both run only on the leader. C(args) has further arguments. C(check) is a shell command that succeeds while the program works.
          - C(service) has more settings for the section [Service] of the unit, and a list repeats its key.
            Without them, the program can write only to /var/lib/NAME.
          - C(unit) is a unit that a package has installed. It runs under a lock with the application's name, and may have a C(check).
          - C(grace) is the time that the program has to stop in a planned move. The default is 90s.
          - C(label) is a short public text, such as a version, that the views show beside each instance. The default is the name of C(file).
          - "C(unsupervised: true) accepts a command whose work raftctl could not stop, such as C(docker run). Two hosts may then run it at once."
          - "C(state: absent) stops the application, and removes its unit and its copied files. A name that you only delete keeps running."
      raftd_services:
        type: dict
        description: The key C(service) of each application, by its name.
      raftd_checks:
        type: dict
        description: The key C(check) of each application, by its name.
      raftd_locks:
        type: dict
        description:
          - "The settings of each lock's file, by the lock's name, as in C({db: {address: 10.0.0.100/24, unit: redis-server.service}})."
          - A list repeats its key. C(raftctl help lock) lists the settings.
          - "C(barrier: UNIT), C(barrier: none) and C(unsupervised: true) become environment variables of the lock's unit."
          - "C(state: absent) stops the lock, disables its units, and removes its file. A name that you only delete keeps running."
      raftd_remove:
        type: list
        elements: str
        description:
          - The names or ids of the members that the role removes from the cluster. They must not be in the group.
          - The role removes no other member, even if the group lacks it and it does not answer.
      raftd_stop_services:
        type: bool
        default: false
        description: Remove a member, or make it a learner, even if a running service will then have nowhere to run. Without it, the role fails.
      raftd_patience:
        type: int
        default: 20
        description: For so many seconds, a host waits for its turn while no other host has one. Then it fails, and says what it has waited for.
      raftd_force:
        type: bool
        default: false
        description:
          - A host takes its turn although the cluster cannot spare it, so services may pause, and a bad version reaches all hosts.
          - It also skips the standing checks. A cluster of one host always works like that.
