package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestScripts plays testdata. Members are single letters, which are their ids, names and
// addresses: voters capital, learners small, with ! when away, ? when not current, + when
// it leads, * when returning. A line of steps is one change.
func TestScripts(t *testing.T) {
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		c := &Cluster{}
		health := map[uint64]Health{}
		datadriven.RunTest(t, path, func(t *testing.T, d *datadriven.TestData) string {
			switch d.Cmd {
			case "members":
				c, health = parse(d.Input)
				return show(c)
			case "change":
				var out strings.Builder
				for line := range strings.Lines(d.Input) {
					next, err := c.Apply(Change{After: c.Changed, Steps: steps(line)}, c.Changed+1)
					if err != nil {
						fmt.Fprintln(&out, err)
						continue
					}
					c = next
					fmt.Fprintln(&out, show(c))
				}
				return out.String()
			case "plan":
				var voters int
				d.ScanArgs(t, "voters", &voters)
				var out strings.Builder
				for _, s := range c.Plan(Policy{Voters: voters, Away: time.Minute}, health) {
					fmt.Fprintf(&out, "%s %c\n", s.Verb, rune(s.Member.ID))
				}
				return out.String()
			case "check":
				alive := func(id uint64) bool { return health[id].Away == 0 }
				out := fmt.Sprintln("add:", c.CheckAdd(false, alive))
				for _, m := range c.Members {
					out += fmt.Sprintf("remove %s: %v\n", m.Name, c.CheckRemove(m.ID, alive(m.ID), alive))
				}
				return out
			}
			t.Fatalf("unknown command %s", d.Cmd)
			return ""
		})
	})
}

func member(name string) Member {
	return Member{ID: uint64(strings.ToLower(name)[0]), Name: strings.ToLower(name), PeerURLs: []string{"http://" + strings.ToLower(name)}}
}

func parse(line string) (*Cluster, map[uint64]Health) {
	var members []Member
	health := map[uint64]Health{}
	for word := range strings.FieldsSeq(line) {
		m := member(word[:1])
		m.IsLearner = word[:1] == m.Name
		m.Returning = strings.Contains(word, "*")
		h := Health{Current: !strings.Contains(word, "?"), Leads: strings.Contains(word, "+")}
		if strings.Contains(word, "!") {
			h.Away = time.Hour
		}
		members, health[m.ID] = append(members, m), h
	}
	return New(members), health
}

func steps(line string) []Step {
	var all []Step
	words := strings.Fields(line)
	for i := 0; i+1 < len(words); i += 2 {
		m := member(words[i+1])
		if words[i] == "learn" {
			words[i], m.IsLearner = string(Add), true
		}
		all = append(all, Step{Verb: Verb(words[i]), Member: m})
	}
	return all
}

func show(c *Cluster) string {
	var all []string
	for _, m := range c.Members {
		name := strings.ToUpper(m.Name)
		if m.IsLearner {
			name = m.Name
		}
		all = append(all, name)
	}
	return strings.Join(all, " ")
}
