terraform {
  required_providers {
    openstack = { source = "terraform-provider-openstack/openstack" }
  }
}

provider "openstack" {
  cloud = "holm"
}

variable "disk" {}
variable "flavor" { default = "tiny" }
variable "size" { default = 1 }

resource "openstack_images_image_v2" "till" {
  name             = "till"
  local_file_path  = var.disk
  container_format = "bare"
  disk_format      = "raw"
}

resource "openstack_networking_network_v2" "shop" {
  name = "shop"
}

resource "openstack_networking_subnet_v2" "shop" {
  name       = "shop"
  network_id = openstack_networking_network_v2.shop.id
  cidr       = "10.61.0.0/24"
}

resource "openstack_networking_secgroup_v2" "ssh" {
  name = "ssh"
}

resource "openstack_networking_secgroup_rule_v2" "ssh" {
  security_group_id = openstack_networking_secgroup_v2.ssh.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "tcp"
  port_range_min    = 22
  port_range_max    = 22
}

resource "openstack_networking_secgroup_rule_v2" "vrrp" {
  security_group_id = openstack_networking_secgroup_v2.ssh.id
  direction         = "ingress"
  ethertype         = "IPv4"
  protocol          = "112"
  remote_ip_prefix  = "10.61.0.7"
}

resource "openstack_compute_keypair_v2" "anna" {
  name = "anna"
}

resource "openstack_compute_instance_v2" "till" {
  name            = "till"
  image_name      = openstack_images_image_v2.till.name
  flavor_name     = var.flavor
  key_pair        = openstack_compute_keypair_v2.anna.name
  security_groups = [openstack_networking_secgroup_v2.ssh.name]
  metadata        = { role = "till" }

  network {
    uuid = openstack_networking_subnet_v2.shop.network_id
  }
}

resource "openstack_blockstorage_volume_v3" "data" {
  name = "data"
  size = var.size

  enable_online_resize = true
}

resource "openstack_compute_volume_attach_v2" "data" {
  instance_id = openstack_compute_instance_v2.till.id
  volume_id   = openstack_blockstorage_volume_v3.data.id
}
