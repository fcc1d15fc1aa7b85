//go:build full

package sshd

import (
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestEveryKeywordAsOpenSSH takes the keywords from OpenSSH's manual, and gives each of them
// values of every kind, outside a Match block and inside.
func TestEveryKeywordAsOpenSSH(t *testing.T) {
	p := startPair(t)
	if p == nil {
		return
	}
	manual, err := exec.Command("zcat", "/usr/share/man/man5/sshd_config.5.gz").Output()
	p.try(err)
	var keywords []string
	for _, found := range regexp.MustCompile(`(?m)^\.It Cm ([A-Z]\w*[a-zA-Z])$`).FindAllSubmatch(manual, -1) {
		keywords = append(keywords, string(found[1]))
	}
	if len(keywords) < 90 {
		t.Fatalf("the manual has only these keywords: %q", keywords)
	}
	values := []string{"", "yes", "NO", "none", "3", "0", "-1", "5m", "/etc/ssh/empty", "nonsense", "yes no", "a=b"}
	for _, keyword := range slices.DeleteFunc(keywords, func(k string) bool { return k == "Match" }) {
		valid := ""
		for _, value := range values {
			if p.compareCheck(fmt.Sprintf("%s %s", keyword, value), false) {
				valid = value
			}
		}
		if valid != "" && keyword != "Subsystem" { // which OpenSSH allows in Match from 9.5 on
			p.compareCheck(fmt.Sprintf("Match User other\n%s %s", keyword, valid), true)
		}
	}
	_, inMatch, _ := strings.Cut(string(manual), "Only a subset of keywords")
	inMatch, _, _ = strings.Cut(inMatch, "\n.It ")
	for _, found := range regexp.MustCompile(`(?m)^\.Cm (\w+)`).FindAllStringSubmatch(inMatch, -1) {
		_, err := p.ourSettings("Match User other\n" + found[1] + " x")
		if err != nil && strings.Contains(err.Error(), "Match block") {
			t.Error(err)
		}
	}
}
