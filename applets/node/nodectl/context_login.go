package nodectl

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"time"

	ucli "github.com/urfave/cli/v2"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/cluster/authority"
	"github.com/corebox-os/corebox/pkg/cluster/contexts"
	"github.com/corebox-os/corebox/pkg/cluster/local"
	"github.com/corebox-os/corebox/pkg/model/layout"
)

// contextLoginCommands are what a workstation's context runs on a node, over SSH.
func (c clusterVerbs) contextLoginCommands() []*ucli.Command {
	return []*ucli.Command{
		{Name: "dial-stdio", Hidden: true, Action: c.dialStdio},
		{Name: "issue", Hidden: true, Flags: append(holderFlags(), &ucli.StringFlag{Name: "host", Usage: "the workstation's `NAME`"}, ctl.TimeoutFlag(20*time.Second)), Action: c.issueForContext},
		{Name: "renew", Hidden: true, Flags: []ucli.Flag{ctl.TimeoutFlag(20 * time.Second)}, Action: c.renewForContext},
	}
}

// dialStdio connects standard input and output to noded, which asks for a certificate. So it needs no privilege.
func (c clusterVerbs) dialStdio(*ucli.Context) error {
	if _, err := local.FindRoot().State(); err != nil {
		return onlyHere(err)
	}
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(layout.InspectPort))
	conn, err := net.Dial("tcp", address)
	for deadline := time.Now().Add(3 * time.Second); err != nil && time.Now().Before(deadline); { // noded may be restarting
		time.Sleep(100 * time.Millisecond)
		conn, err = net.Dial("tcp", address)
	}
	if err != nil {
		return fmt.Errorf("cannot reach noded: %w; see 'nodectl cluster' on the node", err)
	}
	if _, err := fmt.Fprintln(os.Stdout, contexts.Greeting); err != nil {
		return err
	}
	// From here on, the two ends see any error.
	go func() {
		_, _ = io.Copy(conn, c.In)
		_ = conn.Close()
	}()
	_, _ = bulk.Copy(os.Stdout, conn) // c.Out would buffer
	return nil
}

func (c clusterVerbs) issueForContext(ctx *ucli.Context) error {
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		bundle, err := a.IssueToHost(call, ctx.String("user"), ctx.String("host"), layout.Role(ctx.String("role")), ctx.Duration("ttl"))
		if err != nil {
			return err
		}
		// After a renewal, the cluster keeps the record even if the context is not used for months.
		if _, err := a.Renew(call, bundle.Cert); err != nil {
			return err
		}
		return json.NewEncoder(c.Out).Encode(bundle)
	})
}

func (c clusterVerbs) renewForContext(ctx *ucli.Context) error {
	certificate, err := io.ReadAll(io.LimitReader(c.In, 64<<10))
	if err != nil {
		return fmt.Errorf("cannot read the certificate: %w", err)
	}
	return asOperator(ctx, func(call context.Context, a authority.Authority) error {
		bundle, err := a.Renew(call, string(certificate))
		if err != nil {
			return err
		}
		return json.NewEncoder(c.Out).Encode(bundle)
	})
}
