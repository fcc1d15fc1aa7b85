package provision

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANodeOf040LearnsWhatItWasOffered(t *testing.T) {
	config := func(name string) string {
		return cloud + "hostname: " + name + "\nssh_authorized_keys: [" + publicKey + "]"
	}
	for _, bootsFirst := range []bool{true, false} {
		v := newVM(t, config("web"))
		require.NoError(t, v.apply(cloud+"ssh_authorized_keys: ["+secondKey+"]", 0))
		require.NoError(t, os.Remove(v.path(offerFile)))
		require.NoError(t, os.Remove(v.path(machineFile)))
		if bootsFirst {
			require.NoError(t, v.start())
		}
		v.network = "version: 1\nconfig: [{type: nameserver, address: [192.0.2.53]}]"
		require.NoError(t, v.offer(config("web")))
		require.NoError(t, v.offer(config("other")))
		require.Equal(t, 1, v.identities)
		v.expect(configKeys, "<"+secondKey+"\n>", hostnameFile, "<other\n>")
	}
}
