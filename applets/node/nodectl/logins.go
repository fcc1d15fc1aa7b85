package nodectl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	ucli "github.com/urfave/cli/v2"
	"golang.org/x/crypto/ssh"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/app/client/apps"
	appplan "github.com/corebox-os/corebox/pkg/app/client/plan"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/cluster/keyspace"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/login/sshconfig/revocation"
	"github.com/corebox-os/corebox/pkg/node/config/document"
	"github.com/corebox-os/corebox/pkg/node/plan"
)

func loginsCommand(call *cli.Call, applets cli.Table) *ucli.Command {
	g := newGroupVerbs(call, applets)
	flags := func(own ...ucli.Flag) []ucli.Flag {
		return append(own, ctl.CredentialsFlag(), ctl.TimeoutFlag(30*time.Second))
	}
	return &ucli.Command{
		Name: "logins", Usage: "List who can log in to which node, and revoke SSH keys", Description: "sudo nodectl logins --selector role=web\nsudo nodectl logins revoke bob.pub",
		Flags: flags(append(nodeFlags(), ctl.FormatFlag())...), Action: g.withLogins(0, 0, g.listLogins),
		Subcommands: []*ucli.Command{{
			Name: "revoke", ArgsUsage: "KEY...", Usage: "Refuse SSH keys on all nodes; a KEY is a fingerprint, a file of public keys, or a key's comment",
			Description: "sudo nodectl logins revoke bob@laptop",
			Flags:       flags(&ucli.BoolFlag{Name: "dry-run", Usage: "only show which logins would end"}), Action: g.withLogins(1, apps.MaxRevocations, g.revokeKeys),
		}, {
			Name: "unrevoke", ArgsUsage: "KEY...", Usage: "Let revoked SSH keys log in again where they are listed", Description: "sudo nodectl logins unrevoke bob@laptop",
			Flags: flags(), Action: g.withLogins(1, apps.MaxRevocations, g.unrevokeKeys),
		}},
	}
}

// A loginsCall is what every verb of `nodectl logins` starts with.
type loginsCall struct {
	*ucli.Context
	client  *apps.Client
	entries []registry.Entry
	revoked []revocation.Record
}

func (g groupVerbs) withLogins(least, most int, action func(loginsCall) error) ucli.ActionFunc {
	return ctl.Counted(least, most, func(ctx *ucli.Context) error {
		if least > 0 && (ctx.IsSet("node") || ctx.IsSet("selector")) {
			return cli.Usagef("a key is revoked on all nodes or on none; leave out --node and --selector")
		}
		_, entries, err := ctl.TargetEntries(ctx)
		if err != nil {
			return err
		}
		return g.WithClient(ctx, func(client *apps.Client) error {
			revoked, err := client.RevokedKeys(ctx.Context)
			if err != nil {
				return err
			}
			return action(loginsCall{ctx, client, entries, revoked})
		})
	})
}

func (c loginsCall) ask(keys ...string) []apps.NodeLogins {
	limited, cancel := context.WithTimeout(c.Context.Context, c.Duration("timeout"))
	defer cancel()
	return c.client.Logins(limited, c.entries, keys...)
}

// A loginRow is a login with all nodes that have it.
type loginRow struct {
	plan.Login
	Nodes []string `json:"nodes"`
}

func loginRows(all []apps.NodeLogins) []loginRow {
	rows, index := []loginRow{}, map[plan.Login]int{}
	for _, node := range all {
		for _, l := range node.All {
			if _, isKnown := index[l]; !isKnown {
				index[l], rows = len(rows), append(rows, loginRow{Login: l})
			}
			rows[index[l]].Nodes = append(rows[index[l]].Nodes, node.Node)
		}
	}
	slices.SortStableFunc(rows, func(a, b loginRow) int {
		return cmp.Or(cmp.Compare(a.Comment, b.Comment), cmp.Compare(a.Key, b.Key), cmp.Compare(a.User, b.User))
	})
	return rows
}

func (g groupVerbs) listLogins(c loginsCall) error {
	all := c.ask()
	logins := loginRows(all)
	rows := [][]string{{"WHO", "USER", "ADMIN", "THROUGH", "NODES"}}
	for _, l := range logins {
		nodes, admin := ctl.SomeNames(l.Nodes), "no"
		if len(l.Nodes) == len(all) && len(all) > 10 {
			nodes = fmt.Sprintf("all %d", len(all))
		}
		if l.IsAdmin {
			admin = "yes"
		}
		rows = append(rows, []string{ctl.OneLine(l.Credential()), ctl.OneLine(l.User), admin, ctl.OneLine(l.Through), nodes})
	}
	value := struct {
		Logins  []loginRow          `json:"logins"`
		Revoked []revocation.Record `json:"revoked"`
	}{logins, c.revoked}
	if err := ctl.PrintRows(g.Out, c.Context, value, rows, "THROUGH", "NODES"); err != nil {
		return err
	}
	for _, r := range c.revoked {
		if c.String("output") != "json" {
			g.Sayf("revoked: %s, by %s at %s", describeKey(r), r.Author, r.Time.Format(time.RFC3339))
		}
	}
	var unknown appplan.NodeSentences
	for _, node := range all {
		if node.Err != nil {
			unknown.Addf(node.Node, "%v", node.Err)
		}
	}
	if lines := unknown.Lines(); len(lines) > 0 {
		return appplan.Listing("the list lacks some nodes", lines)
	}
	return nil
}

func describeKey(r revocation.Record) string {
	return plan.Login{Key: r.Key, Comment: r.Comment}.Credential()
}

// findKeys returns a record for each key that some operands name. A comment names all known keys that have it.
func findKeys(operands []string, known []revocation.Record) (found []revocation.Record, err error) {
	for _, operand := range operands {
		named := slices.DeleteFunc(slices.Clone(known), func(r revocation.Record) bool { return r.Key != operand && (r.Comment != operand || operand == "") })
		if strings.HasPrefix(operand, "SHA256:") {
			_, err = revocation.ParseFingerprint(operand)
			named = append(named, revocation.Record{Key: operand})
		} else if info, missing := os.Stat(operand); missing == nil && !info.IsDir() {
			named, err = readKeyFile(operand)
		}
		if err != nil {
			return nil, err
		}
		if len(named) == 0 {
			return nil, fmt.Errorf("%.80q is no fingerprint, no file of public keys, and no comment of a key that 'nodectl logins' shows", operand)
		}
		for _, r := range named {
			if !slices.ContainsFunc(found, func(other revocation.Record) bool { return other.Key == r.Key }) {
				found = append(found, revocation.Record{Key: r.Key, Comment: r.Comment})
			}
		}
	}
	if len(found) > apps.MaxRevocations {
		return nil, fmt.Errorf("these are %d keys, and one command takes %d", len(found), apps.MaxRevocations)
	}
	return found, nil
}

func readKeyFile(name string) (records []revocation.Record, err error) {
	const maxFile = 1 << 20
	file, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer func() { _ = file.Close() }()
	text, err := io.ReadAll(io.LimitReader(file, maxFile+1))
	if err != nil || len(text) > maxFile {
		return nil, cli.Cannot("read", name, cmp.Or(err, errors.New("it is larger than 1 MiB")))
	}
	if bytes.Contains(text, []byte("PRIVATE KEY")) {
		return nil, fmt.Errorf("%s is a private key; give its .pub file", name)
	}
	for i, line := range plan.KeyLines(document.Normalize(text)) {
		key, comment, _, _, err := ssh.ParseAuthorizedKey([]byte(line))
		if err != nil {
			return nil, fmt.Errorf("%s: entry %d is not a public key", name, i+1)
		}
		if certificate, isCertificate := key.(*ssh.Certificate); isCertificate {
			key = certificate.Key
		}
		records = append(records, revocation.Record{Key: ssh.FingerprintSHA256(key), Comment: fmt.Sprintf("%.200s", comment)})
	}
	return records, nil
}

func (g groupVerbs) revokeKeys(c loginsCall) error {
	known := slices.Clone(c.revoked)
	for _, l := range loginRows(c.ask()) {
		if l.Key != "" {
			known = append(known, revocation.Record{Key: l.Key, Comment: fmt.Sprintf("%.200s", l.Comment)})
		}
	}
	records, err := findKeys(c.Args().Slice(), known)
	if err != nil {
		return err
	}
	var keys []string
	for i := range records {
		records[i].IsRevoked, keys = true, append(keys, records[i].Key)
	}
	unfinished, err := c.client.UnfinishedGroups(c.Context.Context)
	if err != nil {
		return err
	}
	var ending, needed appplan.NodeSentences
	for _, node := range c.ask(keys...) {
		for _, l := range node.All {
			if slices.Contains(keys, l.Key) {
				ending.Addf(node.Node, "%s loses the login as %s, which it has through %s", l.Credential(), l.User, l.Through)
			}
		}
		for _, key := range node.Needed {
			needed.Addf(node.Node, "%s is the last key of an administrator", key)
		}
		if group := lastWayIn(node.All, keys, unfinished); group != "" {
			needed.Addf(node.Node, "only group %s would admit an administrator, and its rollout may still be reverted; wait until that is done", group)
		}
	}
	if lines := needed.Lines(); len(lines) > 0 {
		return appplan.Listing("nothing was revoked, because no administrator could log in to some nodes; give them another key first, as with a group", lines)
	}
	for _, line := range ending.Lines() {
		g.Sayf("%s", line)
	}
	if c.Bool("dry-run") {
		return nil
	}
	if err := c.client.StoreRevocations(c.Context.Context, records); err != nil {
		return err
	}
	for _, r := range records {
		g.Sayf("revoked %s", describeKey(r))
	}
	return g.awaitRevocation(c, keys)
}

// lastWayIn returns one of the groups that alone admit an administrator once some keys are revoked, or "" if something else does.
func lastWayIn(all []plan.Login, keys, groups []string) (group string) {
	losesOne := false
	for _, l := range all {
		at := slices.IndexFunc(groups, func(name string) bool { return l.Through == plan.Layer{Group: name}.String() })
		switch {
		case !l.IsAdmin:
		case slices.Contains(keys, l.Key):
			losesOne = true
		case at < 0:
			return ""
		default:
			group = groups[at]
		}
	}
	if !losesOne {
		return ""
	}
	return group
}

// sayAwaited names the nodes that count as up.
func (g groupVerbs) sayAwaited(c loginsCall) {
	var names []string
	for _, e := range c.entries {
		if e.Status != nil {
			names = append(names, e.Name)
		}
	}
	if len(names) > 0 {
		g.Sayf("waiting for %s to refuse the keys", ctl.SomeNames(names))
	}
}

// askBriefly is for one of several attempts. A node that has lost its power counts as up until its lease ends,
// so it looks again at those that have not responded.
func (c loginsCall) askBriefly(keys []string) []apps.NodeLogins {
	limit := min(c.Duration("timeout"), 5*time.Second)
	asking, cancel := context.WithTimeout(c.Context.Context, limit)
	defer cancel()
	all := c.client.Logins(asking, c.entries, keys...)

	listing, cancel := context.WithTimeout(c.Context.Context, limit)
	defer cancel()
	entries, _, _ := registry.List(listing, c.client.Store, keyspace.Stale()) // without them, each node keeps its own error
	return markDown(all, entries)
}

// markDown gives the reason why some nodes have not responded.
func markDown(all []apps.NodeLogins, entries []registry.Entry) []apps.NodeLogins {
	all = slices.Clone(all)
	for i, node := range all {
		isDown := slices.ContainsFunc(entries, func(e registry.Entry) bool { return e.Name == node.Node && e.Status == nil })
		if isDown && node.Err != nil {
			all[i].Err = apps.ErrNodeDown
		}
	}
	return all
}

// awaitRevocation fails unless all nodes that are up refuse the keys.
func (g groupVerbs) awaitRevocation(c loginsCall, keys []string) error {
	var down, open appplan.NodeSentences
	g.sayAwaited(c)
	for began := time.Now(); len(c.entries) > 0; {
		isLast := !clock.Sleep(c.Context.Context, 200*time.Millisecond+time.Since(began)/4) || time.Since(began) > c.Duration("timeout")
		var waiting []string
		for _, node := range c.askBriefly(keys) {
			switch {
			case errors.Is(node.Err, apps.ErrNodeDown):
				down.Addf(node.Node, "down or cut off; it still admits the keys until it reaches the store, also while it boots")
			case node.Err == nil && !node.IsBehind:
			case !isLast:
				waiting = append(waiting, node.Node)
			default:
				open.Addf(node.Node, "%v", cmp.Or(node.Err, errors.New("it has not followed; see 'nodectl problems'")))
			}
		}
		before := len(c.entries)
		c.entries = slices.DeleteFunc(slices.Clone(c.entries), func(e registry.Entry) bool { return !slices.Contains(waiting, e.Name) })
		if len(c.entries) < before {
			g.sayAwaited(c)
		}
	}
	for _, line := range down.Lines() {
		g.Sayf("%s", line)
	}
	if lines := open.Lines(); len(lines) > 0 {
		return appplan.Listing("the revocation is stored, but some nodes may still admit the keys", lines)
	}
	g.Sayf("sessions that are open go on, and so do credentials for the cluster; see 'nodectl credentials --list'")
	return nil
}

func (g groupVerbs) unrevokeKeys(c loginsCall) error {
	records, err := findKeys(c.Args().Slice(), c.revoked)
	if err != nil {
		return err
	}
	if err := c.client.StoreRevocations(c.Context.Context, records); err != nil {
		return err
	}
	for _, r := range records {
		g.Sayf("%s can log in again where it is listed", describeKey(r))
	}
	return nil
}
