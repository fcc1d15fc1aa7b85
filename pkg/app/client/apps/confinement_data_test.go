package apps

import (
	"testing"

	"github.com/corebox-os/corebox/pkg/app/client/plan"
)

func TestConfinementFollowsTheDataOfACopy(t *testing.T) {
	c := newShopWithSpare(t)
	again := deployOfStaging(func(*file) {})
	c.succeed(again)
	c.succeed(copyOfShop())
	removeAndDeploy := func(as, adopting string) {
		t.Helper()
		c.succeed(command{Intent: plan.Intent{Verb: plan.Remove, Application: again.Application, Yes: true}})
		again.Application, again.Overrides.Adopt = as, adopting
		c.succeed(again)
		c.requireConfined(t, as, "all")
	}
	c.succeed(command{Intent: plan.Intent{Verb: plan.Rename, Application: "staging", NewName: "trial", Yes: true}, file: again.file, isNodectl: true})
	c.requireConfined(t, "trial", "all")
	again.Application = "trial"
	removeAndDeploy("trial", "")
	removeAndDeploy("trial", "")
	removeAndDeploy("demo", "trial")
	removeAndDeploy("demo", "")
}
