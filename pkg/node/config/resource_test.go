package config

import (
	"encoding/pem"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestDownloadsTrustTheConfigsCAs(t *testing.T) {
	server := httptest.NewTLSServer(nil) // only for its certificate
	server.Close()
	ca := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	const text = butane + "ignition: {security: {tls: {certificate_authorities: [{inline: %q}]}}}\nstorage: {files: [{path: /a, contents: {source: https://host/a}}]}"
	options := Options{Fetch: func(r Request) ([]byte, error) { return r.CAs, nil }}
	if c := load(t, fmt.Sprintf(text, ca), options, ""); string(c.Contents["/a"]) != ca+"\n" {
		t.Errorf("the download trusts %q", c.Contents["/a"])
	}
	load(t, fmt.Sprintf(text, "no certificate"), options, "no certificate in PEM format")
}

func TestReplacementIsUsedOnlyIfItMatchesItsHash(t *testing.T) {
	options := serving(map[string]string{"other": butane + "passwd: {users: [{name: other}]}"})
	const text = butane + "passwd: {users: [{name: own}]}\nignition: {config: {replace: {source: https://host/other%s}}}"
	if got := accounts(load(t, fmt.Sprintf(text, ""), options, "")); got != "other()" {
		t.Errorf("the accounts are %q", got)
	}
	c := load(t, fmt.Sprintf(text, ", verification: {hash: sha256-"+strings.Repeat("0", 64)+"}"), options, "does not match")
	if got := accounts(c); got != "" || !c.Partial {
		t.Errorf("the accounts are %q; partial: %t", got, c.Partial)
	}
}

func TestLimitsOnWhatIsMerged(t *testing.T) {
	merging := func(names ...string) string {
		return butane + "ignition: {config: {merge: [{source: https://host/" + strings.Join(names, "}, {source: https://host/") + "}]}}\n"
	}
	documents, names := map[string]string{}, []string{}
	for i := range MaxDocuments {
		names = append(names, fmt.Sprint("flat", i))
		documents[names[i]] = butane
		documents[fmt.Sprint(i+1)] = merging(fmt.Sprint(i))
	}
	documents["0"] = butane
	options := serving(documents)
	load(t, documents[fmt.Sprint(MaxMergeDepth)], options, "")
	load(t, documents[fmt.Sprint(MaxMergeDepth+1)], options, "may be nested")
	load(t, merging(names[1:]...), options, "")
	load(t, merging(names...), options, "may be nested")

	for text, fits := range map[string]bool{"1234": true, "12345": false} {
		if _, err := ReadAll(strings.NewReader(text), 4); (err == nil) != fits {
			t.Errorf("%s within 4 bytes: %v", text, err)
		}
	}
}
