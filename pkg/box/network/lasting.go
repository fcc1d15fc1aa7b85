package network

import (
	"fmt"
	"iter"
	"strconv"

	api "github.com/moby/moby/api/types/network"
	"go.etcd.io/bbolt"

	"github.com/corebox-os/corebox/pkg/model/privateport"
)

// A private port without a number gets the same one at each start of its container, so that the proxy of another
// node finds it without the store. See docs/adr/0166-https.md.

// lastingBucket has the owner of each number. Its sequence is the number that was assigned last.
var lastingBucket = []byte("private ports")

// lastingPorts are the numbers that were assigned. An entry stays until its number is assigned again.
type lastingPorts struct {
	owners map[int]string // "CONTAINER PORT/PROTOCOL"
	newest int
}

func isLasting(binding api.PortBinding) bool {
	hasNoNumber := binding.HostPort == "" || binding.HostPort == "0"
	return hasNoNumber && binding.HostIP == privateport.Address()
}

func readLastingPorts(tx *bbolt.Tx) (lastingPorts, error) {
	ports := lastingPorts{owners: map[int]string{}}
	b := tx.Bucket(lastingBucket)
	if b == nil {
		return ports, nil
	}
	ports.newest = int(b.Sequence())
	err := b.ForEach(func(key, owner []byte) error {
		if number, err := strconv.Atoi(string(key)); err == nil {
			ports.owners[number] = string(owner)
		}
		return nil
	})
	return ports, err
}

// candidates yields the owner's number, and then all in the order in which they were last assigned. So an address
// that a proxy remembers leads to no other container until the whole range has been used.
func (l lastingPorts) candidates(owner string) iter.Seq[int] {
	const count = privateport.LastChosen - privateport.FirstChosen + 1
	return func(yield func(int) bool) {
		for number, other := range l.owners {
			if other == owner && !yield(number) {
				return
			}
		}
		next := max(l.newest+1-privateport.FirstChosen, 0)
		for i := range count {
			if !yield(privateport.FirstChosen + (next+i)%count) {
				return
			}
		}
	}
}

// reserveLasting takes the first free candidate. The caller holds mu.
func (n *Networks) reserveLasting(group []*published, container string, port api.Port) (err error) {
	owner := container + " " + port.String()
	for number := range n.lasting.candidates(owner) {
		err = n.reserveAll(group, nil, strconv.Itoa(number))
		if err == nil {
			n.assignPort(number, owner)
			return nil
		}
	}
	return fmt.Errorf("none of the ports %d to %d is free: %w", privateport.FirstChosen, privateport.LastChosen, err)
}

// assignPort only logs an error, because a full disk must not keep a container from starting.
func (n *Networks) assignPort(number int, owner string) {
	if n.lasting.owners[number] == owner {
		return
	}
	var earlier []int
	for other, known := range n.lasting.owners {
		if known == owner {
			earlier = append(earlier, other)
			delete(n.lasting.owners, other)
		}
	}
	n.lasting.owners[number], n.lasting.newest = owner, number
	err := n.db.Update(func(tx *bbolt.Tx) error {
		b, err := tx.CreateBucketIfNotExists(lastingBucket)
		if err != nil {
			return err
		}
		for _, other := range earlier {
			if err := b.Delete([]byte(strconv.Itoa(other))); err != nil {
				return err
			}
		}
		if err := b.SetSequence(uint64(number)); err != nil {
			return err
		}
		return b.Put([]byte(strconv.Itoa(number)), []byte(owner))
	})
	if err != nil {
		n.log.WithError(err).Warn("cannot store the number of a private port; it may change at the next boot")
	}
}
