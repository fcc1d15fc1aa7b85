//go:build !full

package firewall_test

import "github.com/corebox-os/corebox/pkg/base/cli"

func engineApplets() cli.Table { return nil }
