package confine

import (
	"net/netip"
	"slices"

	"github.com/google/nftables"
	"github.com/google/nftables/binaryutil"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/internal/cluster/tunnel"
	"github.com/corebox-os/corebox/pkg/internal/ruleset"
)

const (
	tableName = "corebox-rehearsal"
	register  = unix.NFT_REG_1
)

// A table is all that the rules depend on. Bridges are known by their Group, so a new network changes nothing.
type table struct {
	isOn   bool
	peers  []netip.Addr
	cgroup cgroupID
}

// commit replaces the kernel's table in one transaction.
func (t table) commit() (ruleset.Seal, error) {
	return ruleset.Commit([]ruleset.Part{{Family: nftables.TableFamilyINet, Table: tableName}}, func() error {
		conn, err := nftables.New()
		if err != nil {
			return err
		}
		inet := conn.AddTable(&nftables.Table{Name: tableName, Family: nftables.TableFamilyINet}) // or there might be none to delete
		conn.DelTable(inet)
		if t.isOn {
			t.addTo(conn, conn.AddTable(inet))
		}
		return conn.Flush()
	})
}

func (t table) addTo(conn *nftables.Conn, inet *nftables.Table) {
	rule := func(c *nftables.Chain, parts ...[]expr.Any) {
		conn.AddRule(&nftables.Rule{Table: inet, Chain: c, Exprs: slices.Concat(parts...)})
	}
	base := func(name string, hook *nftables.ChainHook) *nftables.Chain {
		return conn.AddChain(&nftables.Chain{Table: inet, Name: name, Type: nftables.ChainTypeFilter, Hooknum: hook, Priority: nftables.ChainPriorityFilter})
	}
	confined := conn.AddChain(&nftables.Chain{Table: inet, Name: "confined"})
	for _, exception := range t.exceptions() {
		rule(confined, exception, []expr.Any{&expr.Verdict{Kind: expr.VerdictAccept}})
	}
	// After a drop, an application would wait for minutes.
	rule(confined, []expr.Any{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_PORT_UNREACH}})

	jump := []expr.Any{&expr.Verdict{Kind: expr.VerdictJump, Chain: confined.Name}}
	rule(base("forward", nftables.ChainHookForward), jump)
	if t.cgroup != (cgroupID{}) {
		ancestor := &expr.Socket{Key: expr.SocketKeyCgroupv2, Level: t.cgroup.level, Register: register}
		rule(base("output", nftables.ChainHookOutput), equals(ancestor, binaryutil.NativeEndian.PutUint64(t.cgroup.inode)), jump)
	}
}

// exceptions match the packets that stay in the rehearsal, or respond to a visitor.
func (t table) exceptions() [][]expr.Any {
	const reply = 1 // IP_CT_DIR_REPLY
	all := [][]expr.Any{
		equals(&expr.Ct{Key: expr.CtKeyDIRECTION, Register: register}, []byte{reply}),
		equals(meta(expr.MetaKeyOIFGROUP), binaryutil.NativeEndian.PutUint32(Group)),
		leavesThrough("lo"),
		leavesThrough(tunnel.Interface),
	}
	for _, peer := range t.peers {
		all = append(all, goesTo(peer))
	}
	return all
}

func meta(key expr.MetaKey) expr.Any { return &expr.Meta{Key: key, Register: register} }

func equals(load expr.Any, value []byte) []expr.Any {
	return []expr.Any{load, &expr.Cmp{Op: expr.CmpOpEq, Register: register, Data: value}}
}

func leavesThrough(device string) []expr.Any {
	name := make([]byte, unix.IFNAMSIZ)
	copy(name, device)
	return equals(meta(expr.MetaKeyOIFNAME), name)
}

// goesTo has the offsets of RFC 791 and RFC 8200.
func goesTo(address netip.Addr) []expr.Any {
	family, offset := byte(unix.NFPROTO_IPV4), uint32(16)
	if address.Is6() {
		family, offset = unix.NFPROTO_IPV6, 24
	}
	destination := &expr.Payload{DestRegister: register, Base: expr.PayloadBaseNetworkHeader, Offset: offset, Len: uint32(address.BitLen() / 8)}
	return slices.Concat(equals(meta(expr.MetaKeyNFPROTO), []byte{family}), equals(destination, address.AsSlice()))
}
