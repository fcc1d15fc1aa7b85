//go:build full

package kubernetes

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	failureList = "../../docs/compat-kubernetes.txt"
	keptReport  = "../../docs/compat-kubernetes.json.gz" // of the last whole run
)

// A report is Ginkgo's on the conformance suite, without the tests' output.
type report struct {
	SuiteDescription           string
	SpecialSuiteFailureReasons []string `json:",omitempty"` // such as an interruption
	PreRunStats                struct{ TotalSpecs, SpecsThatWillRun int }
	StartTime, EndTime         time.Time
	SpecReports                []result
}

type result struct {
	ContainerHierarchyTexts []string
	LeafNodeType            string
	LeafNodeText            string
	State                   string
	RunTime                 time.Duration
	Failure                 struct{ Message string } `json:",omitzero"`
}

func (r result) name() string {
	words := strings.Join(r.ContainerHierarchyTexts, " ") + " " + r.LeafNodeText
	return strings.Join(strings.Fields(words), " ")
}

func (r result) hasFailed() bool {
	return !slices.Contains([]string{"passed", "skipped", "pending"}, r.State)
}

// count leaves out the tests that were skipped, and the suite's own setup.
func count(results []result) (passed, ran int) {
	for _, r := range results {
		switch {
		case r.LeafNodeType != "It":
		case r.State == "passed":
			passed++
			ran++
		case r.hasFailed():
			ran++
		}
	}
	return passed, ran
}

// parseReport drops the thousands of end-to-end tests that are not for conformance.
func parseReport(t *testing.T, text string) report {
	var reports []report
	err := json.Unmarshal([]byte(text), &reports)
	if err != nil || len(reports) != 1 {
		t.Fatalf("ginkgo has reported on %d suites: %v", len(reports), err)
	}
	r := reports[0]
	r.SpecReports = slices.DeleteFunc(r.SpecReports, func(r result) bool {
		return !r.hasFailed() && !strings.Contains(r.name(), "[Conformance]")
	})
	return r
}

func keepReport(t *testing.T, r report) {
	var packed bytes.Buffer
	zip := gzip.NewWriter(&packed)
	encoder := json.NewEncoder(zip)
	encoder.SetIndent("", " ")
	if err := encoder.Encode([]report{r}); err != nil {
		t.Fatal(err)
	}
	if err := zip.Close(); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(keptReport, packed.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}

// listFailures returns the list for some results, with the heading and the reasons of the former one.
func listFailures(former string, results []result) string {
	var list, reason string
	reasons := map[string]string{}
	for line := range strings.Lines(former) {
		switch {
		case strings.HasPrefix(line, "##"):
			list += line
		case strings.HasPrefix(line, "#"):
			reason = line
		default:
			reasons[strings.TrimSpace(line)] = reason
		}
	}
	var failed []string
	for _, r := range results {
		if r.LeafNodeType == "It" && r.hasFailed() {
			failed = append(failed, r.name())
		}
	}
	slices.Sort(failed)
	for _, name := range failed {
		list += cmp.Or(reasons[name], "# The reason is not known.\n") + name + "\n"
	}
	return list
}

func TestListFailures(t *testing.T) {
	got := listFailures("## heading\n# why\nold\n# no more\nfixed\n", []result{
		{LeafNodeType: "It", LeafNodeText: "old", State: "failed"}, {LeafNodeType: "It", LeafNodeText: "new", State: "timedout"},
		{LeafNodeType: "It", LeafNodeText: "fixed", State: "passed"}, {LeafNodeType: "It", LeafNodeText: "other", State: "skipped"},
	})
	if got != "## heading\n# The reason is not known.\nnew\n# why\nold\n" {
		t.Error(got)
	}
}

// TestManualFollowsReport compares the list of failures and the published counts with the report that is kept.
func TestManualFollowsReport(t *testing.T) {
	read := func(path string) string {
		text, err := exec.Command("gzip", "--decompress", "--stdout", "--force", path).Output() // it passes plain text through
		if err != nil {
			t.Fatalf("cannot read %s: %v", path, err)
		}
		return string(text)
	}
	results, list := parseReport(t, read(keptReport)).SpecReports, read(failureList)
	if want := listFailures(list, results); list != want {
		t.Errorf("by the report, %s is:\n%s", failureList, want)
	}
	passed, ran := count(results)
	for page, format := range map[string]string{"kubernetes.md": "%d of the %d tests", "compatibility.md": "| %d of %d |"} {
		want := fmt.Sprintf(format, passed, ran)
		if !strings.Contains(read("../../docs/"+page), want) {
			t.Errorf("%s does not say %q", page, want)
		}
	}
}
