package api

import (
	"cmp"
	"os"
	"strings"

	"github.com/moby/moby/api/types/system"
	"github.com/sirupsen/logrus"
)

// describeProcess adds the daemon's log level, open files and proxies to the response of /info.
func (a *API) describeProcess(i *system.Info) {
	i.Debug = a.Log.Logger.IsLevelEnabled(logrus.DebugLevel)
	files, _ := os.ReadDir("/proc/self/fd") // 0 without /proc
	i.NFd = len(files)
	variable := func(name string) string { return cmp.Or(os.Getenv(name), os.Getenv(strings.ToLower(name))) }
	i.HTTPProxy, i.HTTPSProxy = maskCredentials(variable("HTTP_PROXY")), maskCredentials(variable("HTTPS_PROXY"))
	i.NoProxy = variable("NO_PROXY")
}

// maskCredentials hides the user and password of a proxy's URL, which need not have a scheme.
func maskCredentials(proxy string) string {
	_, address, hasLogin := strings.CutLast(proxy, "@")
	if !hasLogin {
		return proxy
	}
	for _, scheme := range []string{"http://", "https://", "socks5://", "socks5h://"} {
		if strings.HasPrefix(proxy, scheme) {
			return scheme + "xxxxx:xxxxx@" + address
		}
	}
	return "xxxxx:xxxxx@" + address
}
