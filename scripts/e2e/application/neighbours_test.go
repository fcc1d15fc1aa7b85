//go:build full

package application

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/corebox-os/corebox/scripts/internal/sequence"
)

// TestNeighbours changes two applications on one network, and asks each client whom the name db leads to.
func TestNeighbours(t *testing.T) {
	sequence.Run(t, sequence.Size{Seeds: 1, Steps: 14}, newNeighbourhood)
}

// A neighbourhood has the applications blog and shop. Each has a client web, and may have a server db that responds with
// its application's name. The common network sorts between their own networks, so that DNS has both orders.
type neighbourhood struct {
	*operator
	sequence.Outcome
	layouts map[string]neighbourLayout // of the applications that are deployed
	reached map[string][]string        // the owners of the servers that each client has reached after the last step
}

// A neighbourLayout has the networks of both services: "default", "mid", both with a comma, or "none" for no service.
type neighbourLayout struct{ web, db string }

// hasOwnServer reports whether the client is meant to reach its own db. Otherwise it is meant to reach its neighbour's.
func (l neighbourLayout) hasOwnServer() bool {
	return slices.ContainsFunc(strings.Split(l.web, ","), func(network string) bool { return strings.Contains(l.db, network) })
}

func newNeighbourhood(t *testing.T) sequence.World {
	w := &neighbourhood{operator: newPlainOperator(t, 1), layouts: map[string]neighbourLayout{}}
	w.push("registry.test/site:1", w.layer(nil), v1.Config{StopSignal: "SIGKILL"})
	w.Check(w.Do("deploy shop mid mid"))
	w.Check(w.Do("deploy blog mid none"))
	return w
}

func (w *neighbourhood) Kinds() []string { return []string{"deploy", "stop", "rm"} }

func (w *neighbourhood) Next(random *rand.Rand) string {
	pick := func(values ...string) string { return values[random.IntN(len(values))] }
	name := pick("blog", "shop")
	deploy := fmt.Sprint("deploy ", name, " ", pick("default,mid", "default,mid", "mid", "default"), " ", pick("default", "default", "mid", "default,mid", "none"))
	return pick(deploy, deploy, deploy, deploy, "stop "+name, "rm "+name)
}

func (w *neighbourhood) define(name string, l neighbourLayout) {
	text := "x-corebox: {settle: 1s}\nnetworks: {mid: {external: true}}\nservices:\n"
	text += fmt.Sprintf("  web: {image: 'registry.test/site:1', restart: always, command: [sleep, '9999'], networks: [%s]}\n", l.web)
	if l.db != "none" {
		const format = "  db: {image: 'registry.test/site:1', restart: always, command: [sh, -c, 'echo %s >/index.html; exec httpd -f -h /'], networks: [%s]}\n"
		text += fmt.Sprintf(format, name, l.db)
	}
	w.Write(w.Dir+"/"+name+"/compose.yaml", text)
}

func (w *neighbourhood) try(name string, args ...string) (string, error) {
	output, err := w.commandIn(w.Dir+"/"+name, append([]string{"appctl"}, args...)...).CombinedOutput()
	return string(output), err
}

// Do runs a command as a script, and again with --yes if that is refused.
func (w *neighbourhood) Do(step string) error {
	words := strings.Fields(step)
	name, args, wereMisled := words[1], []string{words[0]}, w.misled()
	layout, exists := w.layouts[name]
	switch {
	case words[0] == "deploy":
		w.layouts[name] = neighbourLayout{web: words[2], db: words[3]}
		w.define(name, w.layouts[name])
	case words[0] == "rm" && exists:
		delete(w.layouts, name)
	case words[0] == "stop" && exists && layout.db != "none":
		args = append(args, "db")
	default:
		w.Skipped()
		return nil
	}
	output, err := w.try(name, args...)
	neededYes := err != nil && strings.Contains(output, "add --yes")
	if neededYes {
		output, err = w.try(name, append(args, "--yes")...)
	}
	if err != nil {
		return sequence.Violated("failed command", output)
	}
	before := w.reached
	if err := w.askClients(); err != nil {
		return err
	}
	w.T.Logf("%s\n%sthe clients reach %v", step, output, w.reached)
	for client, layout := range w.layouts {
		isAnnounced := hasRisk(output, "for service web of "+client, "wrong server")
		isMisled, hasConsent := slices.Contains(w.misled(), client), isAnnounced && neededYes
		hasLost := client != name && !layout.hasOwnServer() && len(before[client]) > 0 && len(w.reached[client]) == 0
		switch {
		case isMisled && !slices.Contains(wereMisled, client) && !hasConsent:
			return sequence.Violated("misled without consent", fmt.Sprintf("%s reaches %v after:\n%s", client, w.reached[client], output))
		case isAnnounced && !isMisled:
			return sequence.Violated("false alarm", output)
		case hasLost != hasRisk(output, "service db is taken away from "+client):
			return sequence.Violated("wrong word on a lost server", fmt.Sprintf("%s has reached %v, and now %v:\n%s", client, before[client], w.reached[client], output))
		}
	}
	return eventually("wrong status", w.checkStatus)
}

func hasRisk(output string, parts ...string) bool {
	return slices.ContainsFunc(strings.Split(output, "\n"), func(line string) bool {
		return strings.HasPrefix(line, "risk: ") && !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) })
	})
}

// askClients has each client fetch a page from every address of the name.
func (w *neighbourhood) askClients() error {
	const script = `for a in $(timeout 2 nslookup -type=a db. 2>/dev/null | sed -n "/^Name/{n;s/Address: //p}"); do wget -qO- $a || exit; done`
	w.reached = map[string][]string{}
	for name := range w.layouts {
		output, err := w.try(name, "exec", "web", "sh", "-c", script)
		if err != nil {
			return sequence.Violated("server out of reach", output)
		}
		w.reached[name] = strings.Fields(output)
	}
	return nil
}

// misled names the applications whose client is meant to reach its own server, and reaches another.
func (w *neighbourhood) misled() (names []string) {
	for name, layout := range w.layouts {
		if layout.hasOwnServer() && slices.ContainsFunc(w.reached[name], func(owner string) bool { return owner != name }) {
			names = append(names, name)
		}
	}
	return names
}

func (w *neighbourhood) checkStatus() error {
	problems, _ := w.nodectl("problems") // an error lists none
	for name := range w.layouts {
		isMisled := slices.Contains(w.misled(), name)
		status, err := w.try(name, "status")
		isListed := slices.ContainsFunc(strings.Split(problems, "\n"), func(line string) bool {
			return strings.Contains(line, "for service web of "+name) && strings.Contains(line, "wrong server")
		})
		if isMisled != (err != nil) || isMisled != isListed {
			return fmt.Errorf("%s reaches %v, but:\n%s%s", name, w.reached[name], status, problems)
		}
	}
	return nil
}
