package main

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

type workflow struct {
	Permissions map[string]string
	Jobs        map[string]struct {
		Environment string
		Permissions map[string]string
		Steps       []workflowStep
	}
}

type workflowStep struct {
	Uses, Run string
	With, Env map[string]string
}

// TestWorkflows checks what actionlint does not: they only call make, and can do no more than they must.
func TestWorkflows(t *testing.T) {
	files, err := filepath.Glob("../../../.github/workflows/*")
	require.NoError(t, err)
	var targets []string
	for _, file := range files {
		var w workflow
		require.NoError(t, yaml.Unmarshal([]byte(contentOf(t, file)), &w))
		if !maps.Equal(w.Permissions, map[string]string{"contents": "read"}) {
			t.Errorf("%s gives every job %v", file, w.Permissions)
		}
		for name, job := range w.Jobs {
			isPrivileged := job.Permissions != nil || strings.Contains(fmt.Sprint(job.Steps), "secrets.")
			if isPrivileged && job.Environment == "" {
				t.Errorf("%s: %s has secrets or permissions, and no environment that limits them to a branch", file, name)
			}
			for _, step := range job.Steps {
				if fault := step.fault(); fault != "" {
					t.Errorf("%s: %s%s %s", file, step.Uses, step.Run, fault)
				}
				if arguments, isMake := strings.CutPrefix(step.Run, "make "); isMake {
					targets = append(targets, strings.Fields(arguments)[0])
				}
			}
		}
	}
	makefile := contentOf(t, "../../../Makefile")
	for _, target := range []string{"test", "clients", "publish", "renew", "pages", "docs"} {
		if !slices.Contains(targets, target) || !strings.Contains(makefile, "\n"+target+":") {
			t.Errorf("no workflow runs make %s, or there is no such target", target)
		}
	}
}

func (s workflowStep) fault() string {
	isThin := regexp.MustCompile(`^((make|docker login) .*)?$`).MatchString(s.Run)
	isPinned := regexp.MustCompile(`^(.+@[0-9a-f]{40})?$`).MatchString(s.Uses)
	switch {
	case !isThin:
		return "belongs in a make target"
	case strings.Contains(s.Run, "${{"):
		return "lets a value become code: pass it in env"
	case !isPinned:
		return "is not pinned to a commit"
	case strings.HasPrefix(s.Uses, "actions/checkout@") && s.With["persist-credentials"] != "false":
		return "leaves its token to the later steps"
	}
	return ""
}
