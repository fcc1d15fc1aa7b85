package tunnel

import (
	"cmp"
	"fmt"
	"time"

	"github.com/corebox-os/corebox/pkg/base/lists"
	"github.com/corebox-os/corebox/pkg/base/series"
	"github.com/corebox-os/corebox/pkg/model/finding"
)

// Patience is how long a peer may be silent, besides the time in which its lease would end. Each side sends something every
// few seconds, and WireGuard repeats a handshake after five.
const Patience = 15 * time.Second

// A Monitor tells a broken tunnel from a node that is down. It only describes: no time that passes opens a pair.
type Monitor struct {
	last map[string]sign // by the peer's name
}

// A sign is the last change that gave a peer new time.
type sign struct {
	key      string
	received int64
	isUp     bool
	at       time.Time
}

// A Verdict is how a node's tunnel is doing.
type Verdict struct {
	Peers    map[string]State // for the Report
	Findings []finding.Finding
}

// Judge takes the counters by key. The view has no reports while the node itself is cut off from the store.
func (m *Monitor) Judge(c Config, v View, counters map[string]Counter, now time.Time) Verdict {
	verdict, signs := Verdict{}, map[string]sign{}
	var faulty faults
	for _, p := range c.Peers {
		member, _ := v.find(p.Name)
		isUp := member.Report != nil
		s := sign{key: p.Key, isUp: isUp, at: m.last[p.Name].at}
		if p.IsSealed { // before that, the peer's attempts at a handshake would count
			s.received = counters[p.Key].Received
		}
		// A counter that falls is no sign of life: a silent peer is recreated.
		if last, isKnown := m.last[p.Name]; !isKnown || s.key != last.key || s.isUp != last.isUp || s.received > last.received {
			s.at = now
		}
		signs[p.Name] = s
		isOverdue := isUp && now.Sub(s.at) > Patience+v.LeaseTTL

		state := Clear
		switch {
		case p.IsSealed && isOverdue:
			state, faulty.broken = Broken, append(faulty.broken, p)
		case p.IsLeftAlone() && p.IsViaVPN:
			state = VPN
		case p.IsSealed, p.IsLeftAlone():
			continue
		case !isUp && p.IsClosed():
			state = Broken
		case !isUp:
		case member.Report.Phase == Unsupported:
			faulty.keyless = append(faulty.keyless, p)
		case !isOverdue:
			state = Connecting
		case p.IsClosed():
			state, faulty.closed = Broken, append(faulty.closed, p)
		case p.IsConnectable():
			faulty.blocked = append(faulty.blocked, p)
		default:
			faulty.keyless = append(faulty.keyless, p)
		}
		if verdict.Peers == nil {
			verdict.Peers = map[string]State{}
		}
		verdict.Peers[p.Name] = state
	}
	m.last = signs
	verdict.Findings = c.findings(faulty)
	return verdict
}

// faults has the peers of each finding.
type faults struct{ broken, closed, blocked, keyless []Peer }

// findings has only warnings for traffic in clear. That works as it always has, so it must hold up no rollout and no upgrade.
func (c Config) findings(of faults) (all []finding.Finding) {
	add := func(name string, severity finding.Severity, peers []Peer, cause string, remedy finding.Remedy) {
		if len(peers) > 0 {
			f := finding.Finding{Kind: finding.Tunnel, Severity: severity, Cause: fmt.Sprintf(cause, namesOf(peers)), Remedy: remedy}
			f.Name = name
			all = append(all, f)
		}
	}
	add("broken", finding.Problem, of.broken, "nothing arrives through the tunnel from %s, although the store does hear from there", c.adviseOnPorts(of.broken))
	add("closed", finding.Problem, of.closed, "traffic to %s is dropped, because no handshake has succeeded", c.adviseOnPorts(of.closed))
	add("blocked", finding.Warning, of.blocked, "traffic to %s is not encrypted, because no handshake has succeeded", c.adviseOnPorts(of.blocked))
	add("missing", finding.Warning, of.keyless, "traffic to %s is not encrypted, because there is no tunnel on that side", finding.See(finding.Nodectl("problems")))
	return all
}

func (c Config) adviseOnPorts(peers []Peer) finding.Remedy {
	own := cmp.Or(c.Port, FirstPort)
	ports := fmt.Sprint("port ", own)
	for _, p := range peers {
		if p.Port != own && p.Port != 0 {
			ports = fmt.Sprintf("ports %d to %d", FirstPort, LastPort)
		}
	}
	remedy := finding.Suggest("allow UDP "+ports+" between the nodes, or on a private network run %s", finding.Nodectl("settings", "--tunnel", "off"))
	remedy.Next = finding.Nodectl("nodes")
	return remedy
}

func namesOf(peers []Peer) string {
	const most = 3
	names := lists.Map(peers, func(p Peer) string { return p.Name })
	return series.Brief(names, most, ", ")
}
