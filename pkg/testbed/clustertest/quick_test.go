//go:build !full

package clustertest_test

import "github.com/corebox-os/corebox/pkg/base/cli"

func engineApplets() cli.Table { return nil }
