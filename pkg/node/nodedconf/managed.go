package nodedconf

import (
	"slices"
	"strings"
)

// managed has the variables that joining a cluster sets, and those that would contradict them.
const managed = `NAME LISTEN_CLIENT_URLS LISTEN_PEER_URLS ADVERTISE_CLIENT_URLS INITIAL_ADVERTISE_PEER_URLS
	CERT_FILE KEY_FILE TRUSTED_CA_FILE PEER_CERT_FILE PEER_KEY_FILE PEER_TRUSTED_CA_FILE PEER_CERT_ALLOWED_CN
	PEER_SKIP_CLIENT_SAN_VERIFICATION ACCESS_POLICY_FILE VOTERS DEFAULT_BACKUP_URL INITIAL_CLUSTER_STATE INITIAL_CLUSTER
	DATA_DIR WAL_DIR CONFIG_FILE LISTEN_CLIENT_HTTP_URLS DISCOVERY DISCOVERY_SRV DISCOVERY_ENDPOINTS FORCE_NEW_CLUSTER`

// Manages reports whether a variable of kvd.env is the cluster's to set.
func Manages(variable string) bool {
	prefix, name, _ := strings.Cut(variable, "_")
	forKvd := prefix == "KVD" || prefix == "ETCD"
	return forKvd && slices.Contains(strings.Fields(managed), name)
}
