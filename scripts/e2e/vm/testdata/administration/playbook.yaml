# Ordinary tasks of an administrator. TestAdministration checks what they have done.
- hosts: all
  become: true
  gather_subset: [min]
  tasks:
    - {name: create a group, group: {name: crew, gid: 2000}}
    - {name: change it, group: {name: crew, gid: 2001}}
    - name: create a user
      user: {name: ops, groups: crew, comment: On call, shell: /bin/bash, expires: 2000000000}
    - name: change the user
      user: {name: ops, groups: docker, append: true, uid: 2100, password_expire_max: 90}
    - name: give the user a key
      ansible.posix.authorized_key: {user: ops, key: "{{ lookup('file', ansible_private_key_file + '.pub') }}"}
    - name: become that user, with a file to transfer
      become_user: ops
      copy: {content: "mine\n", dest: /home/ops/note}
    - {name: delete a user, user: {name: old, state: absent, remove: true}}
    - {name: delete a group, group: {name: retired, state: absent}}

    - name: validate a change of sshd_config
      lineinfile: {path: /etc/ssh/sshd_config, line: PermitRootLogin no, validate: sshd -t -f %s}
    - name: refuse one that would lock us out
      lineinfile: {path: /etc/ssh/sshd_config, line: AllowUsers nosuch, validate: sshd -t -f %s}
      register: result
      failed_when: "'nobody could log in' not in result.msg"
    - name: validate a sudoers file
      copy: {content: "ops ALL=(root) NOPASSWD: /usr/bin/id\n", dest: /etc/sudoers.d/ops, mode: "0440", validate: visudo -cf %s}

    - {name: set the host name, hostname: {name: managed}}
    - name: set a sysctl
      ansible.posix.sysctl: {name: net.ipv4.tcp_fin_timeout, value: "45", sysctl_file: /etc/sysctl.d/90-ops.conf}
    - name: load a module, also at boot
      community.general.modprobe: {name: dummy, persistent: present}
    - name: mount a file system
      ansible.posix.mount: {path: /mnt/scratch, src: tmpfs, fstype: tmpfs, opts: "size=8m,nofail", state: mounted}

    - name: unpack an archive
      unarchive: &archive {src: /var/tmp/site.tar.gz, remote_src: true, dest: /mnt/scratch, extra_opts: [--strip-components=1]}
      register: result
      failed_when: result is not changed
    - name: find it unpacked
      unarchive: *archive
      register: result
      failed_when: result is changed or 'dest' not in result

    - {name: reload sshd, systemd_service: {name: sshd, state: reloaded}}
    - name: enable a unit
      systemd_service: {name: node-exporter, enabled: true, state: started, daemon_reload: true}
