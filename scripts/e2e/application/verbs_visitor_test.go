//go:build full

package application

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
)

// This file has the visitor of TestEveryVerb, who requests each domain from outside the cluster,
// and compares what comes back with what the cluster tells its owner.

// noResponse is the status of a request that was refused, or has timed out.
const noResponse = 0

// A response is what the visitor gets from one domain.
type response struct {
	status int
	text   string // the body, or the error
}

func (r response) isPage() bool { return r.status == http.StatusOK && r.text == "web\n" }

func (r response) String() string { return fmt.Sprintf("%d %.200q", r.status, r.text) }

// visit requests all domains at once, also those that the application does not have.
func (w *verbWorld) visit() map[string]response {
	responses := map[string]response{}
	var mu sync.Mutex
	var requests sync.WaitGroup
	for _, domain := range proxiedDomains() {
		requests.Go(func() {
			r := request(w.browser, "https://"+domain)
			mu.Lock()
			defer mu.Unlock()
			responses[domain] = r
		})
	}
	requests.Wait()
	return responses
}

func request(client *http.Client, url string) response {
	got, err := client.Get(url)
	if err != nil {
		return response{noResponse, err.Error()}
	}
	defer func() { _ = got.Body.Close() }() // it was only read
	body, err := io.ReadAll(got.Body)
	if err != nil {
		return response{noResponse, err.Error()}
	}
	return response{got.StatusCode, string(body)}
}

// getsPages fails unless the visitor gets the page from each of some domains.
func (w *verbWorld) getsPages(domains []string) error {
	responses := w.visit()
	for _, domain := range domains {
		if !responses[domain].isPage() {
			return fmt.Errorf("a visitor of %s gets %s", domain, responses[domain])
		}
	}
	return nil
}

// A problem is an entry of `nodectl problems`.
type problem struct {
	Topic, Text string
	IsWarning   bool `json:"warning"`
}

// isAbout is false for a reverted rollout, although its text may name the domain.
func (p problem) isAbout(domain string) bool { return strings.HasSuffix(p.Topic, " "+domain) }

// problems sends no request to a site, unlike `appctl status`.
func (w *verbWorld) problems() (all []problem, err error) {
	output, err := w.commandIn(w.dir, "nodectl", "problems", "--output", "json").Output()
	if err != nil {
		return nil, fmt.Errorf("cannot list the problems: %w", err)
	}
	return all, json.Unmarshal(output, &all)
}

// An account is what the cluster tells the owner.
type account struct {
	status   string // of `appctl status`
	failure  error  // of that command
	domains  string // of `appctl https`
	problems []problem
}

func (a account) String() string {
	return fmt.Sprintf("the status is (%v):\n%sthe domains are:\n%sthe problems are: %+v\n", a.failure, a.status, a.domains, a.problems)
}

func (w *verbWorld) askCluster() (a account, err error) {
	a.status, a.failure = w.try("appctl", "status")
	a.domains, _ = w.try("appctl", "https") // an error lists no domain
	a.problems, err = w.problems()
	return a, err
}

// checkVisitor fails unless the account and the visitor agree about each domain. isMeantToServe is false
// while the owner has stopped or removed the web server.
func (a account) checkVisitor(responses map[string]response, isMeantToServe bool) error {
	for _, domain := range proxiedDomains() {
		if lie := a.contradiction(domain, responses[domain], isMeantToServe); lie != "" {
			return fmt.Errorf("a visitor of %s gets %s, but %s; %s", domain, responses[domain], lie, a)
		}
	}
	return nil
}

// contradiction returns "" if there is none.
func (a account) contradiction(domain string, r response, isMeantToServe bool) string {
	isOffered := isMeantToServe && strings.Contains(a.domains, "\n"+domain)
	isFailing := isOffered && !r.isPage()
	failsInStatus := a.failure != nil && strings.Contains(a.status, "\nproblem: https://"+domain)
	isInStatus := failsInStatus || strings.Contains(a.status, "\nnote: https://"+domain)
	isInProblems := slices.ContainsFunc(a.problems, func(p problem) bool { return p.isAbout(domain) })
	switch {
	case r.isPage() && !isOffered:
		return "the cluster does not offer that domain"
	case isFailing && !failsInStatus:
		return "the status does not fail for it"
	case isFailing && !isReported(a.problems, domain, r.status):
		return "no problem has that response"
	case !isFailing && (isInStatus || isInProblems):
		return "there is an alarm about it"
	}
	return ""
}

// isReported says whether one of the problems is about a domain, and names its status code.
func isReported(problems []problem, domain string, status int) bool {
	return slices.ContainsFunc(problems, func(p problem) bool {
		hasCode := status == noResponse || strings.Contains(p.Text, strconv.Itoa(status))
		return p.isAbout(domain) && !p.IsWarning && hasCode
	})
}
