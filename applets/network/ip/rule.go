package ip

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"golang.org/x/sys/unix"

	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/netx"
)

func (t *tool) rule(w *words) error {
	return t.run(w, "rule", []command{
		{"list", (*tool).ruleShow}, {"lst", (*tool).ruleShow}, {"show", (*tool).ruleShow},
		{"add", (*tool).ruleAdd}, {"delete", (*tool).ruleDelete},
	})
}

func (t *tool) ruleShow(w *words) error {
	table := -1
	if word, ok := w.next(); ok {
		var err error
		if word != "table" && word != "lookup" {
			return cli.Usagef("cannot select rules by %q: only by table", word)
		}
		if table, err = w.named(word, netx.Tables()); err != nil {
			return err
		}
	}
	family := cmp.Or(t.family, unix.AF_INET)
	messages, err := netx.Dump(unix.RTM_GETRULE, &nl.RtMsg{RtMsg: unix.RtMsg{Family: uint8(family)}})
	if err != nil {
		return cli.Cannot("read", "the rules", err)
	}
	for _, m := range messages {
		if r := newRoute(m); table < 0 || r.table == table {
			t.records = append(t.records, ruleRecord(r))
		}
	}
	return nil
}

// ruleRecord prints a rule. Its message looks like that of a route, with other attributes.
func ruleRecord(m route) *record {
	r := &record{}
	r.say("priority", m.Attrs.Uint(nl.FRA_PRIORITY), "%d:\t")
	if m.flags&netlink.FibRuleInvert != 0 {
		r.say("not", nil, "not ")
	}
	side := func(kind uint16, bits int, key, word string) {
		addr := m.Attrs.Addr(kind)
		switch {
		case !addr.IsValid():
			if key == "src" {
				r.say(key, "all", word+" %s")
			}
		case bits == addr.BitLen():
			r.say(key, addr.String(), word+" %s")
		default:
			r.say(key, addr.String(), word+" %s")
			r.say(key+"len", bits, "/%d")
		}
	}
	side(nl.FRA_SRC, m.sourceBits, "src", "from")
	side(nl.FRA_DST, m.bits, "dst", " to")
	if m.tos != 0 {
		r.say("tos", fmt.Sprintf("%#x", m.tos), " tos %s")
	}
	if mark, mask := m.Attrs.Uint(nl.FRA_FWMARK), m.Attrs.Uint(nl.FRA_FWMASK); mark != 0 || mask != 0 && mask != 0xffffffff {
		r.say("fwmark", fmt.Sprintf("%#x", mark), " fwmark %s")
		if mask != 0xffffffff {
			r.say("fwmask", fmt.Sprintf("%#x", mask), "/%s")
		}
	}
	if name := m.Attrs.Text(nl.FRA_IIFNAME); name != "" {
		r.say("iif", name, " iif %s")
	}
	if name := m.Attrs.Text(nl.FRA_OIFNAME); name != "" {
		r.say("oif", name, " oif %s")
	}
	if users := m.Attrs[nl.FRA_UID_RANGE]; len(users) == 8 {
		r.say("uid_start", binary.NativeEndian.Uint32(users), " uidrange %d")
		r.say("uid_end", binary.NativeEndian.Uint32(users[4:]), "-%d")
	}
	switch {
	case m.kind == nl.FR_ACT_TO_TBL:
		r.say("table", netx.Tables().Of(m.table), " lookup %s")
		if length := int32(m.Attrs.Uint(nl.FRA_SUPPRESS_PREFIXLEN)); m.Attrs.Has(nl.FRA_SUPPRESS_PREFIXLEN) && length != -1 {
			r.say("suppress_prefixlen", length, " suppress_prefixlength %d")
		}
	case m.kind == nl.FR_ACT_GOTO:
		r.say("goto", m.Attrs.Uint(nl.FRA_GOTO), " goto %d")
	default:
		r.say("action", netx.RouteTypes().Of(m.kind), " %s")
	}
	return r
}

func (t *tool) ruleAdd(w *words) error    { return t.ruleChange(w, "add", netlink.RuleAdd) }
func (t *tool) ruleDelete(w *words) error { return t.ruleChange(w, "delete", netlink.RuleDel) }

func (t *tool) ruleChange(w *words, verb string, change func(*netlink.Rule) error) error {
	rule := netlink.NewRule()
	rule.Family = t.family
	for word, ok := w.next(); ok; word, ok = w.next() {
		var err error
		switch word {
		case "not":
			rule.Invert = true
		case "from", "to":
			var text string
			if text, err = w.value(word); err == nil && text != "all" {
				var p netip.Prefix
				p, err = parsePrefix(text, t.family)
				if word == "from" {
					rule.Src = ipNet(p)
				} else {
					rule.Dst = ipNet(p)
				}
			}
		case "priority", "preference", "pref", "prio", "order":
			rule.Priority, err = w.number(word)
		case "table", "lookup":
			rule.Table, err = w.named(word, netx.Tables())
		case "fwmark":
			err = ruleMark(rule, w)
		case "iif", "dev":
			rule.IifName, err = w.value(word)
		case "oif":
			rule.OifName, err = w.value(word)
		case "tos", "dsfield":
			var tos int
			tos, err = w.number(word)
			rule.Tos = uint(tos)
		case "suppress_prefixlength", "sup_pl":
			rule.SuppressPrefixlen, err = w.number(word)
		case "goto":
			rule.Goto, err = w.number(word)
		case "blackhole", "unreachable", "prohibit":
			var kind int
			kind, err = netx.RouteTypes().Number(word)
			rule.Type = uint8(kind)
		default:
			err = cli.Usagef("unexpected %q in a rule", word)
		}
		if err != nil {
			return err
		}
	}
	if rule.Table == 0 && rule.Type == 0 && rule.Goto < 0 && verb == "add" {
		rule.Table = unix.RT_TABLE_MAIN
	}
	return refused(verb, "the rule", change(rule))
}

// ruleMark reads MARK or MARK/MASK.
func ruleMark(rule *netlink.Rule, w *words) error {
	text, err := w.value("fwmark")
	if err != nil {
		return err
	}
	var mask uint32
	if n, _ := fmt.Sscanf(text, "%v/%v", &rule.Mark, &mask); n == 2 {
		rule.Mask = &mask
	} else if n == 0 {
		return cli.Usagef("invalid mark %q: expected a number, or MARK/MASK as in 0x1/0xff", text)
	}
	return nil
}
