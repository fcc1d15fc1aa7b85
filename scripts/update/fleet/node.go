package main

import (
	"cmp"
	"crypto/sha256"
	"encoding/xml"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"
)

const appID = "{6c1f0b52-83d7-4e0a-9b46-c07e5a2d31f8}"

// A node makes the requests that updated makes, and verifies no signature.
type node struct {
	server      *server
	client      http.Client
	id, version string
	latencies   []time.Duration
	offer       offer
}

// An offer is what a node reads of an Omaha response.
type offer struct {
	Status string `xml:"status,attr"`
	URL    struct {
		Codebase string `xml:"codebase,attr"`
	} `xml:"updatecheck>urls>url"`
	Manifest struct {
		Version string `xml:"version,attr"`
		Package struct {
			Name string `xml:"name,attr"`
		} `xml:"packages>package"`
	} `xml:"updatecheck>manifest"`
}

func newNode(s *server, i int) *node {
	return &node{
		server: s, version: oldVersion, id: fmt.Sprintf("%.16x", sha256.Sum256(fmt.Append(nil, i))),
		client: http.Client{Transport: &http.Transport{}, Timeout: time.Minute},
	}
}

// poll checks for new metadata and for an offer, which must be of the version want.
func (n *node) poll(want string) error {
	err := cmp.Or(
		n.get(n.server.url+"/metadata/2.root.json", http.StatusNotFound),
		n.get(n.server.url+"/metadata/timestamp.json", http.StatusOK),
		n.omaha(`<ping active="1"/><updatecheck/>`))
	if err == nil && n.offer.Manifest.Version != want {
		return fmt.Errorf("node %s is offered %q instead of %q", n.id, n.offer.Manifest.Version, want)
	}
	return err
}

func (n *node) update(metadata []string) error {
	err := n.poll(newVersion)
	payload := n.offer.URL.Codebase + n.offer.Manifest.Package.Name
	for _, name := range metadata {
		err = cmp.Or(err, n.get(n.server.url+"/"+name, http.StatusOK))
	}
	const started, finished, installed, completed = 13, 14, 800, 3
	err = cmp.Or(err, n.report(started, 1), n.get(payload, http.StatusOK), n.report(finished, 1), n.report(installed, 1), n.poll(newVersion))
	n.client.CloseIdleConnections() // the reboot
	n.version = newVersion
	return cmp.Or(err, n.report(completed, 2), n.poll(""))
}

func (n *node) report(kind, result int) error {
	return n.omaha(fmt.Sprintf(`<event eventtype="%d" eventresult="%d" previousversion=%q nextversion=%q/>`, kind, result, oldVersion, newVersion))
}

func (n *node) omaha(elements string) error {
	defer n.time(time.Now())
	response, err := n.client.Post(n.server.omahaURL, "text/xml", strings.NewReader(fmt.Sprintf(
		`<request protocol="3.0" ismachine="1"><os platform="corebox" arch="x64"/><app appid=%q version=%q track="stable" machineid=%q bootid=%[3]q machinealias="node-%.6[3]s">%s</app></request>`,
		appID, n.version, n.id, elements)))
	if err != nil {
		return err
	}
	var decoded struct {
		App offer `xml:"app"`
	}
	err = cmp.Or(xml.NewDecoder(response.Body).Decode(&decoded), response.Body.Close())
	if n.offer = decoded.App; err == nil && n.offer.Status != "ok" {
		return fmt.Errorf("the server responds %q", n.offer.Status)
	}
	return err
}

func (n *node) get(url string, want int) error {
	defer n.time(time.Now())
	response, err := n.client.Get(url)
	if err != nil {
		return err
	}
	if _, err = io.Copy(io.Discard, response.Body); response.StatusCode != want {
		err = fmt.Errorf("%s: %s", url, response.Status)
	}
	return cmp.Or(err, response.Body.Close())
}

func (n *node) time(start time.Time) { n.latencies = append(n.latencies, time.Since(start)) }
