# TestAdministratorsClients runs this twice. The second run must change nothing.
- hosts: all
  become: true
  gather_facts: false
  tasks:
    - name: unpack a zip file
      unarchive: {src: "{{ archive }}", dest: /srv, exclude: [site/left-out]}
    - name: create a user with a skeleton and a key
      user: {name: ops, skeleton: /srv/site, generate_ssh_key: true, ssh_key_type: ed25519, ssh_key_passphrase: a passphrase}
    - name: know a host
      known_hosts: {path: /home/ops/.ssh/known_hosts, name: git.example, hash_host: true, key: "git.example {{ lookup('file', ansible_private_key_file + '.pub') }}"}
