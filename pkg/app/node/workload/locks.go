package workload

import (
	"encoding/json"
	"os"

	"github.com/corebox-os/corebox/pkg/base/atomicfile"
	"github.com/corebox-os/corebox/pkg/model/condition"
	"github.com/corebox-os/corebox/pkg/model/project"
)

func judgeLocks(findings []condition.Finding) map[string]project.LockVerdict {
	verdicts := map[string]project.LockVerdict{}
	for _, f := range findings {
		if f.Want.Lock == "" || f.Kind == condition.Pending {
			continue
		}
		v, reason := verdicts[f.Want.Lock], "service "+f.Want.Service+" "+f.Problem
		if f.Want.StandsBy {
			v.CannotStart = reason
		} else {
			v.Broken = reason
		}
		verdicts[f.Want.Lock] = v
	}
	return verdicts
}

// withoutEngine returns the findings while boxd does not respond. The containers of a holder outlive it.
func withoutEngine(wants []condition.Want) (findings []condition.Finding) {
	for _, w := range wants {
		if w.StandsBy {
			findings = append(findings, condition.Finding{Want: w, Kind: condition.Failing, Problem: "cannot start while boxd does not respond"})
		}
	}
	return findings
}

// publishLocks writes what projectdir.JudgeLock reads.
func (w *Watch) publishLocks(findings []condition.Finding) error {
	verdicts, name := judgeLocks(findings), w.Root.Path(project.LocksFile)
	if len(verdicts) == 0 {
		return os.RemoveAll(name)
	}
	text, _ := json.Marshal(verdicts) // strings always encode
	if err := os.MkdirAll(w.Root.Path(project.RunDir), 0o755); err != nil {
		return err
	}
	return atomicfile.Update(name, text, 0o644)
}
