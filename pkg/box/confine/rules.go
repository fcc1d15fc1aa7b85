package confine

import (
	"encoding/binary"

	"github.com/google/nftables"
	"github.com/google/nftables/expr"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/nft"
)

// replace writes a table of the family inet in one transaction. If fill is nil, it removes the table.
func replace(name string, fill func(nft.Writer), options ...nftables.ConnOption) error {
	conn, err := nft.Connect(options...)
	if err != nil {
		return err
	}
	w := nft.NewWriter(conn, nftables.TableFamilyINet, name)
	w.Delete()
	if fill != nil {
		w.Create()
		fill(w)
	}
	return conn.Flush()
}

// rejectAllBut ends a chain so that only the exceptions pass. After a drop, an application would wait for minutes.
func rejectAllBut(w nft.Writer, c *nftables.Chain, exceptions []nft.Match) {
	for _, exception := range exceptions {
		w.Rule(c, exception, nft.Accept())
	}
	w.Rule(c, nft.OpensTCP(), reset()) // the kernel limits the rate of ICMP errors
	w.Rule(c, nft.Action{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_ICMPX_UNREACH, Code: unix.NFT_REJECT_ICMPX_PORT_UNREACH}})
}

func reset() nft.Action {
	return nft.Action{&expr.Counter{}, &expr.Reject{Type: unix.NFT_REJECT_TCP_RST}}
}

func isIn(cgroup Cgroup) nft.Match {
	ancestor := nft.Field{&expr.Socket{Key: expr.SocketKeyCgroupv2, Level: cgroup.level, Register: nft.Register}}
	return ancestor.Is(binary.NativeEndian.AppendUint64(nil, cgroup.inode)...)
}
