// Package nft builds nftables rules from matches and actions, and writes them in transactions. The host firewall,
// boxd, the tunnel and the locks use it. It decides nothing, and package ruleset notices when rules are lost.
package nft

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"github.com/mdlayher/netlink"

	"github.com/corebox-os/corebox/pkg/base/lists"
)

// Connect returns a connection whose transactions may have thousands of rules. Without an option that names a
// network namespace, it acts on that of the calling thread.
func Connect(options ...nftables.ConnOption) (*nftables.Conn, error) {
	conn, err := nftables.New(append(options, nftables.WithSockOptions(prepareSocket))...)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to nftables: %w", err)
	}
	return conn, nil
}

// Inside is Connect for an open network namespace.
func Inside(namespace *os.File) (*nftables.Conn, error) {
	return Connect(nftables.WithNetNSFd(int(namespace.Fd())))
}

// prepareSocket raises the buffers' limits: a transaction is one datagram, and the kernel queues all its responses before
// the first is read. The library enlarges no buffer of a socket that has options. The deadline bounds the wait for a
// response that does not end.
func prepareSocket(conn *netlink.Conn) error {
	const size = 512 << 20 // a buffer takes only what is in it
	return errors.Join(conn.SetWriteBuffer(size), conn.SetReadBuffer(size), conn.SetDeadline(time.Now().Add(time.Minute)))
}

// A Writer adds the changes of one table to a connection's transaction. The kernel gets them at Conn.Flush.
type Writer struct {
	Conn  *nftables.Conn
	Table *nftables.Table
}

// NewWriter neither creates the table nor changes it.
func NewWriter(conn *nftables.Conn, family nftables.TableFamily, table string) Writer {
	return Writer{conn, &nftables.Table{Name: table, Family: family}}
}

// IsIPv6 reports whether the table sees only IPv6.
func (w Writer) IsIPv6() bool { return w.Table.Family == nftables.TableFamilyIPv6 }

// Create keeps the content of a table that exists.
func (w Writer) Create() { w.Conn.AddTable(w.Table) }

// Delete succeeds whether or not the table exists.
func (w Writer) Delete() {
	w.Create()
	w.Conn.DelTable(w.Table)
}

// Reset leaves an empty table, without chains or sets.
func (w Writer) Reset() {
	w.Delete()
	w.Create()
}

// Chain adds a chain that packets enter only by Jump or Goto.
func (w Writer) Chain(name string) *nftables.Chain {
	return w.Conn.AddChain(&nftables.Chain{Table: w.Table, Name: name})
}

// Hook adds a base chain.
func (w Writer) Hook(name string, kind nftables.ChainType, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
	return w.Conn.AddChain(&nftables.Chain{Table: w.Table, Name: name, Type: kind, Hooknum: hook, Priority: priority})
}

// Filter adds a base chain of the type filter.
func (w Writer) Filter(name string, hook *nftables.ChainHook, priority *nftables.ChainPriority) *nftables.Chain {
	return w.Hook(name, nftables.ChainTypeFilter, hook, priority)
}

// Rule appends one to a chain. It takes matches, and then actions.
func (w Writer) Rule(c *nftables.Chain, parts ...[]expr.Any) {
	w.Conn.AddRule(&nftables.Rule{Table: w.Table, Chain: c, Exprs: slices.Concat(parts...)})
}

// AddSet adds a set with any number of elements. Give it an ID: the library's own counter is not safe for concurrent use.
func (w Writer) AddSet(set *nftables.Set, elements []nftables.SetElement) error {
	if err := w.Conn.AddSet(set, nil); err != nil {
		return err
	}
	return w.AddElements(set, elements)
}

// AddElements adds any number of elements to a set.
func (w Writer) AddElements(set *nftables.Set, elements []nftables.SetElement) error {
	// A list must stay below 64 KiB, at which its length field would overflow without an error.
	// The number is even, so the two ends of an interval stay together.
	const elementsPerMessage = 1000
	for chunk := range slices.Chunk(elements, elementsPerMessage) {
		if err := w.Conn.SetAddElements(set, chunk); err != nil {
			return err
		}
	}
	return nil
}

// Ports returns the elements of a set of the type nftables.TypeInetService.
func Ports(numbers ...uint16) []nftables.SetElement {
	return lists.Map(numbers, func(number uint16) nftables.SetElement { return nftables.SetElement{Key: Port(number)} })
}

// AddressType returns the type of a set of addresses.
func AddressType(isIPv6 bool) nftables.SetDatatype {
	if isIPv6 {
		return nftables.TypeIP6Addr
	}
	return nftables.TypeIPAddr
}

// Addresses returns the elements of a set of AddressType. It leaves out those of the other family.
func Addresses(isIPv6 bool, addresses []netip.Addr) (elements []nftables.SetElement) {
	for _, address := range addresses {
		if address.Is6() == isIPv6 {
			elements = append(elements, nftables.SetElement{Key: address.AsSlice()})
		}
	}
	return elements
}
