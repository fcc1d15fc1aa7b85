package nodectl

import (
	"encoding/json"

	"github.com/corebox-os/corebox/pkg/cli"
	"github.com/corebox-os/corebox/pkg/node/health"
)

// A checkResult is one element of `nodectl health -o json`.
type checkResult struct {
	Name   string   `json:"name"`
	Passed bool     `json:"passed"`
	Errors []string `json:"errors,omitempty"`
}

func printHealth(c *cli.Call, checks []health.Check, failures []health.Failure) error {
	messages := map[string][]string{}
	for _, failure := range failures {
		c.Fail()
		messages[failure.Check.Name] = append(messages[failure.Check.Name], failure.Error())
	}
	results := []checkResult{}
	for _, check := range checks {
		results = append(results, checkResult{Name: check.Name, Passed: messages[check.Name] == nil, Errors: messages[check.Name]})
	}
	return json.NewEncoder(c.Out).Encode(results)
}
