// Package infokey names what boxd adds to the SystemStatus of its response to /info, for the clients on its node.
package infokey

// FreeSubnets is the number of further networks that can get an IPv4 subnet from boxd's address pools.
const FreeSubnets = "Free Subnets"
