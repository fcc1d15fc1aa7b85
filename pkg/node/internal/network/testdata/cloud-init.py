"""Prints what cloud-init's parser makes of each argument, which is a network config."""

import ipaddress
import json
import sys

import yaml
from cloudinit.net import network_state


def route(network, prefix, gateway):
    return f"route {ipaddress.ip_network(f'{network}/{prefix}', strict=False)} via {gateway}"


def facts_of_subnet(name, subnet):
    kind = subnet["type"]
    if kind in ("dhcp", "dhcp4"):
        yield f"{name} dhcp4"
    if kind in ("dhcp6", "ipv6_dhcpv6-stateful"):
        yield f"{name} dhcp6"
    if kind in ("static", "static6"):
        yield f"{name} address {subnet.get('address') or subnet['ip_address']}/{subnet['prefix']}"
    if gateway := subnet.get("gateway"):
        yield route(gateway, 0, gateway)
    for r in subnet["routes"]:
        yield route(r["network"], r["prefix"], r["gateway"])


def facts(state):
    for r in state.iter_routes():
        yield route(r["network"], r["prefix"], r["gateway"])
    for link in state.iter_interfaces():
        name = link["config_id"] or link["name"]
        if link["type"] == "loopback":
            continue
        if link["accept-ra"] is False:
            yield f"{name} no-ra"
        if link["mtu"]:
            yield f"{name} mtu {link['mtu']}"
        if "bond-master" in link:
            yield f"{name} in {link['bond-master']}"
        for port in link.get("bridge_ports", []):
            yield f"{port} in {name}"
        if "vlan_id" in link:
            yield f"{name} vlan {link['vlan_id']} on {link['vlan-raw-device']}"
        for subnet in link["subnets"]:
            yield from facts_of_subnet(name, subnet)


def parse(text):
    config = yaml.safe_load(text)
    return network_state.parse_net_config_data(config.get("network", config), skip_broken=False)


json.dump([sorted(facts(parse(text))) for text in sys.argv[1:]], sys.stdout)
