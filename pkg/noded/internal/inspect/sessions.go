package inspect

import (
	"context"
	"crypto/rand"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
	"github.com/sirupsen/logrus"

	"github.com/corebox-os/corebox/pkg/app/console"
	"github.com/corebox-os/corebox/pkg/base/bulk"
	"github.com/corebox-os/corebox/pkg/base/clock"
	"github.com/corebox-os/corebox/pkg/box/entrance"
	"github.com/corebox-os/corebox/pkg/box/projectdir"
	"github.com/corebox-os/corebox/pkg/cluster/boxconn"
	"github.com/corebox-os/corebox/pkg/cluster/pki"
	"github.com/corebox-os/corebox/pkg/cluster/registry"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/layout"
	"github.com/corebox-os/corebox/pkg/model/project"
)

// sessionsPath + GROUP/SERVICE/VERB upgrades the connection to package console's
// protocol. The status 421 says that the service is not on this node.
const sessionsPath = "/v1/sessions/"

// maxSessions is apart from maxRequests, so that idle shells cannot keep deploys and logs out.
const maxSessions = 16

func isSession(r *http.Request) bool { return strings.HasPrefix(r.URL.Path, sessionsPath) }

// roleForSession asks a deployer of the group for its grant, and everybody else for the role operator.
func roleForSession(r *http.Request, chain []*x509.Certificate) layout.Role {
	group, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, sessionsPath), "/")
	if len(chain) > 0 && pki.HasRole(chain[0], layout.Deployer) && slices.Contains(chain[0].Subject.OrganizationalUnit, group) {
		return layout.Exec
	}
	return layout.Operator
}

// A session is one use of exec, run, cp or forward.
type session struct {
	root           string
	boxd           *client.Client
	group, service string
	container      string // its name
}

// A sessionVerb returns the container to use, or "" if this node has none, and starts the command there.
type sessionVerb struct {
	name   string
	choose func(session, context.Context) (string, error)
	start  func(session, context.Context, console.Request) (console.Process, error)
}

func (s Server) handleSessions(mux *http.ServeMux) {
	verbs := []sessionVerb{
		{"exec", session.running, session.exec},
		{"run", session.newName, session.run},
		{"cp", session.running, session.copy},
		{"cp-stopped", session.noContainer, session.copy},
		{"forward", session.running, session.forward},
	}
	for _, verb := range verbs {
		serve := func(w http.ResponseWriter, r *http.Request) {
			if status, err := s.serveSession(w, r, verb); err != nil {
				http.Error(w, err.Error(), status)
			}
		}
		route := "POST " + sessionsPath + "{group}/{service}/" + verb.name
		mux.HandleFunc(route, serve)
		mux.HandleFunc(route+"/v2", serve) // a client of release 0.8.0 uses it for a request with Env or Dir
	}
}

// serveSession returns an error, with its HTTP status, only before the upgrade.
func (s Server) serveSession(w http.ResponseWriter, r *http.Request, verb sessionVerb) (status int, err error) {
	one := session{root: string(s.Root), group: r.PathValue("group"), service: r.PathValue("service")}
	if err := registry.CheckName(one.group); err != nil {
		return http.StatusBadRequest, err
	}
	if r.Header.Get("Upgrade") != console.Protocol {
		return http.StatusUpgradeRequired, fmt.Errorf("this needs the protocol %s", console.Protocol)
	}
	l := projectdir.Local{Root: one.root, Group: one.group}
	a, err := l.Assignment()
	if err != nil {
		return http.StatusInternalServerError, err
	}
	elsewhere := fmt.Errorf("%s/%s does not run here", one.group, one.service)
	if !slices.ContainsFunc(a.Services, func(s project.Assigned) bool { return s.Name == one.service }) {
		return http.StatusMisdirectedRequest, elsewhere
	}
	if err := entrance.CheckOpen(l); err != nil {
		return http.StatusConflict, err
	}
	one.boxd, err = boxconn.Client(s.Root)
	if err != nil {
		return http.StatusBadGateway, err
	}
	defer func() { _ = one.boxd.Close() }() // idle connections
	one.container, err = verb.choose(one, r.Context())
	if err != nil {
		return http.StatusBadGateway, err
	}
	if one.container == "" {
		return http.StatusMisdirectedRequest, elsewhere
	}
	conn, err := upgrade(w, console.Protocol)
	if err != nil {
		return 0, nil // the client has left
	}

	holder := r.TLS.PeerCertificates[0].Subject
	log := s.Log.WithFields(logrus.Fields{
		"user": holder.CommonName, "credentials": holder.SerialNumber, "from": r.RemoteAddr,
		"verb": verb.name, "service": one.group + "/" + one.service, "container": one.container,
	})
	whileOpen, end := context.WithCancelCause(r.Context())
	defer end(nil)
	go endWhenClosed(whileOpen, l, end)
	result := console.Serve(whileOpen, conn, func(ctx context.Context, request console.Request) (console.Process, error) {
		log.WithFields(s.describe(l, request)).Info("starting a command in a service")
		return verb.start(one, ctx, request)
	})
	outcome := logrus.Fields{"status": result.Status}
	if result.Error != "" {
		outcome = logrus.Fields{"error": result.Error}
	}
	log.WithFields(outcome).Info("the command in a service has ended")
	return 0, nil
}

// endWhenClosed ends a session when an upgrade begins. A closed entrance admits all that comes from the application's own
// containers, and a failed upgrade would undo what a shell has written from there.
func endWhenClosed(ctx context.Context, l projectdir.Local, end context.CancelCauseFunc) {
	for clock.Sleep(ctx, 100*time.Millisecond) {
		if err := entrance.CheckOpen(l); err != nil {
			end(err)
		}
	}
}

// upgrade drops the server's buffer, which is empty: a client sends nothing until it has the response.
func upgrade(w http.ResponseWriter, protocol string) (net.Conn, error) {
	var header strings.Builder
	w.Header().Set("Connection", "Upgrade")
	w.Header().Set("Upgrade", protocol)
	_ = w.Header().Write(&header) // a Builder cannot fail
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return nil, err
	}
	_, err = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\n"+header.String()+"\r\n")
	if err != nil {
		_ = conn.Close() // it is broken
	}
	return bulk.JoinRecords(conn), err
}

// describe returns a request for the log, without the secrets and the variables that the node knows.
func (s Server) describe(l projectdir.Local, r console.Request) logrus.Fields {
	const longest = 4096
	secrets, hidden := s.Root.SecretRedactor(), l.Hidden()
	var words []string
	for _, variable := range r.Env {
		name, _, _ := strings.Cut(variable, "=")
		words = append(words, name+"=...")
	}
	for _, word := range slices.Concat(describeAccess(r), r.Entrypoint, r.Command) {
		words = append(words, project.Redact(secrets.Replace(word), hidden))
	}
	return logrus.Fields{"command": fmt.Sprintf("%.*s", longest, fmt.Sprintf("%q", words)), "as": fmt.Sprintf("%.64s", r.User), "terminal": r.Terminal}
}

// running returns the first replica that runs.
func (s session) running(ctx context.Context) (string, error) {
	labels := []string{project.GroupLabel + "=" + s.group, condition.ServiceLabel + "=" + s.service, condition.OneOffLabel + "=False"}
	filters := client.Filters{}.Add("label", labels...).Add("status", string(container.StateRunning))
	found, err := s.boxd.ContainerList(ctx, client.ContainerListOptions{Filters: filters})
	if err != nil {
		return "", fmt.Errorf("cannot list the containers: %w", err)
	}
	if len(found.Items) == 0 {
		return "", nil
	}
	slices.Reverse(found.Items) // in a handover, the older container has the traffic
	first := slices.MinFunc(found.Items, func(a, b container.Summary) int {
		return strings.Compare(a.Labels[condition.NumberLabel], b.Labels[condition.NumberLabel])
	})
	return strings.TrimPrefix(first.Names[0], "/"), nil
}

func (s session) newName(context.Context) (string, error) {
	return s.group + "-" + s.service + "-run-" + strings.ToLower(rand.Text()[:12]), nil
}
