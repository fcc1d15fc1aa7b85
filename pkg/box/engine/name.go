package engine

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// newName makes up a name that a person can say.
func newName(taken map[string]*Container) string {
	qualities := strings.Fields("able amber brave bright calm clear cosy crisp eager early even fair fast fine fond glad grand keen kind light lucid merry mild neat noble plain proud quick quiet ready round sharp silent smart smooth solid steady still sturdy sunny swift tidy warm wise witty young")
	things := strings.Fields("anchor badger beacon birch bridge canyon cedar comet crane delta ember falcon fern finch fjord forest fox garden glacier harbour hazel heron island juniper kestrel lake lantern lynx maple meadow mill moor oak orchard otter owl pebble pine quarry raven reef river robin sparrow spring stone thistle tower valley willow wren")
	name := qualities[rand.IntN(len(qualities))] + "_" + things[rand.IntN(len(things))]
	for try := name; ; try = fmt.Sprintf("%s%d", name, rand.IntN(10000)) {
		if _, ok := taken[try]; !ok {
			return try
		}
	}
}
