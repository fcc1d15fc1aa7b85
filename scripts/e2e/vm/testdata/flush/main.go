// Flush does what `nft flush ruleset` does, on a node that has no nft.
package main

import (
	"log"

	"github.com/google/nftables"
)

func main() {
	var conn nftables.Conn
	conn.FlushRuleset()
	if err := conn.Flush(); err != nil {
		log.Fatal(err)
	}
}
