package layout

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"strings"
	"testing"
)

// access returns "r", "rw" or "-" for each role of a client named n1.
func access(key string, revoked ...string) string {
	var words []string
	for _, role := range []Role{Operator, Node, Application, "no certificate", Reader, Replica, Engine, "unknown"} {
		var cert *x509.Certificate
		if role != "no certificate" {
			cert = &x509.Certificate{Subject: pkix.Name{CommonName: "n1", Organization: []string{string(role)}, SerialNumber: "id"}, RawSubject: []byte(role)}
		}
		word := ""
		rights, err := Policy(revoked).Rights(cert)
		if err == nil && rights.Read([]byte(key), nil) == nil {
			word += "r"
		}
		if err == nil && rights.Write([]byte(key), nil) == nil {
			word += "w"
		}
		if word == "" {
			word = "-"
		}
		words = append(words, word)
	}
	return strings.Join(words, " ")
}

func TestWhoMayUseWhichKey(t *testing.T) {
	const ( // operator, node, application, no certificate, reader, replica, engine, unknown
		open          = "rw rw rw rw r - - -"
		nodeWrites    = "rw rw r r r - - -"
		readOnly      = "rw r r r r - - -"
		nodeReads     = "rw r - - - - - -"
		operatorsOnly = "rw - - - - - - -"
	)
	for want, keys := range map[string][]string{
		open:       {"/app/key", "key"},
		nodeWrites: {KubernetesReports + "n1", KubernetesAgents + "n1", Live + "n1", Progress + "n1", Drains + "n1", Services + "web/n1/id", Updates + "lock"},
		readOnly: {
			KubernetesSetup + "spec", KubernetesReports + "n2", KubernetesAgents + "n2",
			FormatKey, Trust, Settings, Nodes + "n1", Credentials + "id", Rollouts + "web", Claims + "x", SecretIndex + "db", LastSeen + "n1", Reserved + "new",
			Live + "n2", Live + "n10", Progress + "n2", Drains + "n2", Services + "web/n2/id", Services + "web/n10/id", Services + "n1/n2/id",
		},
		nodeReads:     {Groups + "web"},
		operatorsOnly: {CAKeys, Tokens + "id", SecretValues + "db"},
	} {
		for _, key := range keys {
			if got := access(key); got != want {
				t.Errorf("%s: got %s, want %s", key, got, want)
			}
		}
	}
	if got, want := access("/app/key", "id"), "- - - rw - - - -"; got != want {
		t.Errorf("with a revoked certificate: got %s, want %s", got, want)
	}
}

func TestDeployerWritesNothingItself(t *testing.T) {
	rights, err := Policy(nil).Rights(&x509.Certificate{Subject: pkix.Name{CommonName: "n1", Organization: []string{string(Deployer)}}})
	if err != nil {
		t.Fatal(err)
	}
	for key, readable := range map[string]bool{"/app/key": true, Groups + "specs/web": true, Live + "n1": true, CAKeys: false, SecretValues + "db": false, KubernetesKeys + "a": false} {
		if reads, writes := rights.Read([]byte(key), nil) == nil, rights.Write([]byte(key), nil) == nil; reads != readable || writes {
			t.Errorf("%s: reads %t, writes %t", key, reads, writes)
		}
	}
}
