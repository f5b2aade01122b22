- name: Create a server with its network, security group and key pair
  hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    - name: Network
      openstack.cloud.network:
        name: shop
    - name: Subnet
      openstack.cloud.subnet:
        name: shop
        network: shop
        cidr: 10.60.0.0/24
        dns_nameservers: [192.0.2.53]
    - name: Security group
      openstack.cloud.security_group:
        name: ssh
        description: Remote maintenance
    - name: Rule for SSH
      openstack.cloud.security_group_rule:
        security_group: ssh
        protocol: tcp
        port_range_min: 22
        port_range_max: 22
        remote_ip_prefix: 0.0.0.0/0
    - name: Key pair
      openstack.cloud.keypair:
        name: anna
        public_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIFQ9ZL2Bz3bFYrWmA0xPgd1gU8nYp7Vq0mE4kTjRc2Ha anna
    - name: Server
      openstack.cloud.server:
        name: till
        image: shared
        flavor: tiny
        network: shop
        auto_ip: false
        key_name: anna
        security_groups: [ssh]
        metadata:
          role: till
