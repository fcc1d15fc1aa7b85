package box

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	docker "github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/completion"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/corebox-os/corebox/pkg/base/size"
	"github.com/corebox-os/corebox/pkg/box/engine"
	"github.com/corebox-os/corebox/pkg/box/move"
)

// attempts is how often a move is tried when the connection breaks.
const attempts = 5

// moveCommands are migrate and clone.
func moveCommands(c command.Cli) []*cobra.Command {
	const destinations = "NODE is the name of a node of the cluster, as in 'nodectl nodes'.\n" +
		"URL is ssh://USER@HOST, or tcp://HOST:PORT with the certificates of --tlscacert, --tlscert and --tlskey."
	var to, name string
	var live, back bool
	migrate := &cobra.Command{
		Use: "migrate CONTAINER --to NODE|URL", Short: "Migrate a container to another host, with its image, files and volumes",
		Long: "Migrate a container to another host, with its image, files and volumes.\n" + destinations,
		Args: docker.ExactArgs(1), ValidArgsFunction: completion.ContainerNames(c, true),
		RunE: func(cmd *cobra.Command, args []string) error {
			if back {
				return cancelMove(cmd.Context(), c, args[0])
			}
			return transfer(cmd, c, args[0], to, url.Values{"live": {fmt.Sprint(live)}})
		},
	}
	migrate.Flags().StringVar(&to, "to", "", "Destination: a node of the cluster, or the URL of a host")
	migrate.Flags().BoolVar(&live, "live", false, "Migrate the running processes; needs CRIU on both hosts")
	migrate.Flags().BoolVar(&back, "back", false, "Abort an interrupted migration; first make sure that the container does not run on the destination")
	clone := &cobra.Command{
		Use: "clone CONTAINER --to NODE|URL", Short: "Copy a container to another host, with its image, files and volumes",
		Long: "Copy a container to another host, with its image, files and volumes.\n" + destinations,
		Args: docker.ExactArgs(1), ValidArgsFunction: completion.ContainerNames(c, true),
		RunE: func(cmd *cobra.Command, args []string) error {
			return transfer(cmd, c, args[0], to, url.Values{"copy": {"true"}, "name": {name}, "transfer": {engine.NewID()}})
		},
	}
	clone.Flags().StringVar(&to, "to", "", "Destination: a node of the cluster, or the URL of a host")
	clone.Flags().StringVar(&name, "name", "", "Name of the copy (default: the same)")
	return []*cobra.Command{migrate, clone}
}

// transfer stands between the two engines. When the connection breaks, it tries again: the
// engines know how far they were.
func transfer(cmd *cobra.Command, c command.Cli, container, to string, order url.Values) error {
	if to == "" {
		return errors.New("missing destination: use --to with a node name, ssh://USER@HOST or tcp://HOST:PORT")
	}
	other, err := engineAt(cmd.Root().Flags(), c, to)
	if err != nil {
		return err
	}
	defer other.Close()
	order.Set("to", to)
	p := &parts{out: c.Err(), terminal: c.Err().IsTerminal()}
	for i := 1; ; i++ {
		err := once(cmd.Context(), c, other, i > 1, "/containers/"+url.PathEscape(container)+"/send?"+order.Encode(), p)
		p.end()
		if err == nil || !errors.Is(err, move.ErrBroken) || i == attempts || cmd.Context().Err() != nil {
			return err
		}
		fmt.Fprintf(c.Err(), "%v; retrying\n", err)
		select {
		case <-cmd.Context().Done():
		case <-time.After(time.Duration(i) * time.Second):
		}
	}
}

func once(ctx context.Context, c command.Cli, other client.APIClient, again bool, path string, p *parts) error {
	receiver, err := upgrade(ctx, other, "/containers/receive")
	if again && err != nil {
		return fmt.Errorf("%w: %w", move.ErrBroken, err)
	}
	if err != nil {
		return err
	}
	defer receiver.Close()
	sender, err := upgrade(ctx, c.Client(), path)
	if err != nil {
		return err
	}
	defer sender.Close()
	stop := context.AfterFunc(ctx, func() { receiver.Close(); sender.Close() })
	defer stop()
	err = move.Relay(sender, receiver, p.show)
	if lost := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, syscall.ECONNRESET); lost && !errors.Is(err, move.ErrBroken) {
		return fmt.Errorf("lost the connection to the source's daemon: %w; it is safe to repeat the command", err)
	}
	return err
}

// engineAt connects to another engine. Over TCP both sides show certificates.
func engineAt(given *pflag.FlagSet, c command.Cli, host string) (client.APIClient, error) {
	if !strings.ContainsAny(host, ":.") {
		return engineOfNode(c, host)
	}
	options, flags := cliflags.NewClientOptions(), pflag.NewFlagSet("", pflag.ContinueOnError)
	options.InstallFlags(flags)
	set := []string{"--host=" + host}
	if strings.HasPrefix(host, "tcp://") {
		set = append(set, "--tlsverify")
		for _, name := range []string{"tlscacert", "tlscert", "tlskey"} {
			if f := given.Lookup(name); f.Changed {
				set = append(set, "--"+name+"="+f.Value.String())
			}
		}
	} else {
		set = append(set, "--tls=false")
	}
	if err := flags.Parse(set); err != nil {
		return nil, err
	}
	if !strings.HasPrefix(host, "tcp://") {
		options.TLSVerify = false // DOCKER_TLS_VERIFY is about the other one
	}
	options.SetDefaultOptions(flags)
	if o := options.TLSOptions; o != nil && (o.CertFile == "" || o.KeyFile == "") {
		return nil, errors.New("TCP needs a client certificate: pass --tlscert and --tlskey before the command, or use ssh://")
	}
	return command.NewAPIClientFromFlags(options, c.ConfigFile())
}

// upgrade turns one request into a connection for both directions.
func upgrade(ctx context.Context, engine client.APIClient, path string) (io.ReadWriteCloser, error) {
	conn, err := engine.Dialer()(ctx)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(conn, "POST %s HTTP/1.1\r\nHost: docker\r\nConnection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: 0\r\n\r\n", path)
	in := bufio.NewReader(conn)
	const patience = 2 * time.Minute // the daemon may be starting, or ssh asking for a password
	silent := time.AfterFunc(patience, func() { conn.Close() })
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	response, err := http.ReadResponse(in, nil)
	if !silent.Stop() {
		err = fmt.Errorf("no response from the daemon for %v", patience)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	if response.StatusCode == http.StatusSwitchingProtocols {
		return joined{in, conn}, nil
	}
	defer conn.Close()
	return nil, refusal(response)
}

type joined struct {
	io.Reader
	net.Conn
}

func (j joined) Read(p []byte) (int, error) { return j.Reader.Read(p) }

func refusal(response *http.Response) error {
	text, err := io.ReadAll(io.LimitReader(response.Body, 64<<10))
	if err != nil {
		return err
	}
	message := strings.TrimSuffix(strings.TrimPrefix(strings.TrimSpace(string(text)), `{"message":"`), `"}`)
	// Every release of boxd has the routes, so its own 404 is about the container.
	if response.StatusCode == http.StatusNotFound && response.Header.Get("Server") != "corebox" {
		return fmt.Errorf("the daemon does not support migration: it is not boxd, and says: %.200s", message)
	}
	return fmt.Errorf("Error response from daemon: %s", message)
}

func cancelMove(ctx context.Context, c command.Cli, container string) error {
	conn, err := c.Client().Dialer()(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	fmt.Fprintf(conn, "DELETE /containers/%s/send HTTP/1.1\r\nHost: docker\r\nConnection: close\r\n\r\n", url.PathEscape(container))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusNoContent {
		return refusal(response)
	}
	return nil
}

// parts shows how far a transfer is: on a terminal in one line, otherwise a line for each part.
type parts struct {
	out      io.Writer
	terminal bool
	last     string
	at       time.Time
}

func (p *parts) show(what string, passed, all int64) {
	switch {
	case !p.terminal && what != p.last:
		fmt.Fprintln(p.out, what)
	case p.terminal && all == 0:
		fmt.Fprintf(p.out, "\r\x1b[K%s", what)
	case p.terminal && (what != p.last || passed == all || time.Since(p.at) > 100*time.Millisecond):
		const width = 30
		done := int(passed * width / all)
		fmt.Fprintf(p.out, "\r\x1b[K%-20s [%s%s] %s of %s", what, strings.Repeat("=", done), strings.Repeat(" ", width-done), size.Human(uint64(passed)), size.Human(uint64(all)))
		p.at = time.Now()
	}
	p.last = what
}

func (p *parts) end() {
	if p.terminal && p.last != "" {
		fmt.Fprintln(p.out)
	}
	p.last = ""
}
