package nodectl

import (
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"

	ucli "github.com/urfave/cli/v2"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/corebox-os/corebox/applets/internal/ctl"
	"github.com/corebox-os/corebox/applets/node/nodectl/internal/opener"
	"github.com/corebox-os/corebox/pkg/app/client/appstatus"
	"github.com/corebox-os/corebox/pkg/app/client/nodeapi"
	"github.com/corebox-os/corebox/pkg/base/cli"
	"github.com/corebox-os/corebox/pkg/noded/dashboard"
)

func dashboardCommand(c *cli.Call) *ucli.Command {
	return &ucli.Command{
		Name: "dashboard", Usage: "Serve the cluster's web page until interrupted, and open it",
		Description: "nodectl dashboard --credentials ~/cluster\nssh -t -L 8480:127.0.0.1:8480 core@NODE nodectl dashboard",
		Flags: []ucli.Flag{
			&ucli.StringFlag{Name: "listen", Value: "127.0.0.1:8480", Usage: "a loopback `ADDRESS`; port 0 takes a free one"},
			&ucli.BoolFlag{Name: "no-open", Usage: "only print the URL, even on a desktop"}, ctl.CredentialsFlag(),
		},
		Action: func(ctx *ucli.Context) error {
			return ctl.WithStore(ctx, func(store *clientv3.Client) error { return serveDashboard(c, ctx, store) })
		},
	}
}

func serveDashboard(c *cli.Call, ctx *ucli.Context, store *clientv3.Client) error {
	access, err := ctl.FindAccess(ctx)
	if err != nil {
		return err
	}
	server, err := dashboard.Listen(store, ctx.String("listen"))
	if err != nil {
		return err
	}
	_, denied := ctl.OperatorAccess(ctx)
	server.ShowApplications(dashboardApplications{&appstatus.Reader{Store: store, Access: access, Nodes: nodeapi.HTTP{Access: access}, Depth: appstatus.Full}, denied == nil})
	running, stop := signal.NotifyContext(ctx.Context, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	_, _ = fmt.Fprintln(c.Out, server.URL()) // Flush reports the error
	if err := c.Out.Flush(); err != nil {
		return err
	}
	_, _ = fmt.Fprintln(c.Err, "serving the dashboard; press Ctrl-C to stop")
	if !ctx.Bool("no-open") && hasDesktop() {
		// A browser that is a snap, as on Ubuntu, sees neither /tmp nor hidden directories.
		dir, err := os.MkdirTemp(os.Getenv("HOME"), "corebox-dashboard")
		if err == nil {
			defer func() { _ = os.RemoveAll(dir) }()
			err = openBrowser(dir, server.URL())
		}
		if err != nil {
			_, _ = fmt.Fprintf(c.Err, "cannot start a browser: %v; open the URL yourself\n", err)
		}
	}
	return server.Serve(running)
}

// openBrowser goes through a private file, because every user can read a command line.
func openBrowser(dir, url string) error {
	file := filepath.Join(dir, "open.html")
	if err := os.WriteFile(file, fmt.Appendf(nil, `<meta http-equiv="refresh" content="0;url=%s">`, url), 0o600); err != nil {
		return err
	}
	return opener.Command(file).Start()
}

func hasDesktop() bool {
	if runtime.GOOS != "linux" {
		return os.Getenv("SSH_CONNECTION") == ""
	}
	return os.Getenv("DISPLAY")+os.Getenv("WAYLAND_DISPLAY") != ""
}
