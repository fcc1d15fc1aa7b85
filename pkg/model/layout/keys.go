package layout

// The areas of the store. Each has keys of several types.
const (
	Reserved        = "/corebox/" // applications cannot write it
	Updates         = Reserved + "update/"
	Root            = Reserved + "cluster/"
	Groups          = Root + "groups/" // their configuration may contain secrets
	Rollouts        = Root + "rollouts/"
	Follow          = Rollouts + "follow/"
	Upgrades        = Root + "upgrade/"
	KubernetesSetup = Root + "kubernetes-setup/"
	Secrets         = Root + "secrets/"
	Notifications   = Secrets + "notifications/" // a webhook's URL is a credential
)

// The cluster and its members.
const (
	FormatKey    = Root + "format"
	Trust        = Root + "trust"
	Settings     = Root + "settings"
	CAKeys       = Secrets + "ca"
	Tokens       = Secrets + "tokens/"        // + ID
	Credentials  = Root + "credentials/"      // + ID: who got a client certificate
	RevokedKeys  = Root + "revoked-ssh-keys/" // + the key's SHA-256 digest, in hexadecimal
	Nodes        = Root + "nodes/"            // + NODE
	Live         = Root + "live/"             // + NODE, under its lease
	LastSeen     = Root + "last-seen/"        // + NODE, while it is down
	LastVersions = Root + "last-versions/"    // + NODE, written and deleted with LastSeen
	Drains       = Root + "drains/"           // + NODE
	Reboots      = Root + "reboots/"          // + NODE, under a lease: the ID of a boot that has ended in a planned reboot
	Claims       = Root + "claims/"           // empty keys, through which joins for one address, machine ID or key conflict
	Exposed      = Root + "exposed/"          // + NODE: the CA whose key is on the disk of that former replica
	Expected     = Root + "expected/"         // + LEASE: an empty key, while a server is being installed that will join
	PortsClosed  = Root + "ports-closed"      // the version of a single node whose firewall may have closed the cluster's ports
	Replacements = Root + "replacements/"     // + NODE, while a command replaces it
	LostNodes    = Groups + "lost/"           // + NODE: the journal of its replacement
	Services     = Root + "services/"         // + NAME/NODE/ID
	Locks        = Root + "locks/"            // + NAME/NODE/BOOT: a place in the queue of a lock
	Events       = Root + "events/"           // + NODE/AUTHOR/VERB/ID
	EventInbox   = Root + "event-inbox/"      // + ID/NODE/, until a replica has moved the event to Events
)

// DeclaredLabels has, with the name of a node, the labels that corebox.yaml gives it.
const DeclaredLabels = Root + "declared-labels/"

// What operators and nodes entrust to the cluster.
const (
	SecretValues = Secrets + "values/"      // + NAME
	SecretIndex  = Root + "secret-index/"   // + NAME: only a selector and a random version, which tell a node when to ask
	SecretTurns  = Updates + "secrets/"     // + NAME: the node that is restarting the secret's users, under its lease
	Escrow       = Secrets + "escrow/"      // + NODE: the key of its encrypted STATE
	VolumeKeys   = Secrets + "volume-keys/" // + NODE/ID
)

// Groups and their rollouts.
const (
	Specs          = Groups + "specs/"            // + GROUP
	Documents      = Groups + "documents/"        // + GROUP/DIGEST, and what else a deployer may write of a group
	Definitions    = Secrets + "groups/"          // + GROUP/ID
	GroupRollouts  = Rollouts + "groups/"         // + GROUP
	Baselines      = Rollouts + "baselines/"      // + GROUP: the problems that the nodes had before its rollout
	Pauses         = Rollouts + "pauses/"         // + GROUP
	Moves          = Rollouts + "moves/"          // + GROUP: the claim of a command that moves its data
	Owed           = Rollouts + "owed/"           // + GROUP: the data that was lost, until it is restored
	TagChecks      = Rollouts + "tags/"           // + GROUP: what auto-update has last found, by service
	ImageWarnings  = Rollouts + "image-warnings/" // + GROUP: auto-update's warnings by topic, which outlast a reboot
	Runs           = Rollouts + "runs/"           // + GROUP.SERVICE/NODE/last: how a job or a backup has last run
	Progress       = Rollouts + "nodes/"          // + NODE
	Bars           = Rollouts + "bars/"           // + NODE
	Places         = Rollouts + "places/"         // + NODE: its data; the key outlasts the node while an application names that
	NodePermits    = Root + "permits/"            // + NODE
	Coordinator    = Rollouts + "coordinator"     // that replica's name, under its lease
	FollowSettings = Follow + "settings"
	FollowState    = Follow + "state"
	FollowLeader   = Follow + "leader"         // that replica's name, under its lease
	FollowDetails  = Secrets + "follow"        // an error in it may quote a config
	FollowGroups   = Secrets + "follow-groups" // likewise
)

// Upgrades of the operating system.
const (
	UpgradeOrders  = Upgrades + "orders"
	UpgradeCourses = Upgrades + "rollouts/" // + NAME
	UpgradeRecords = Upgrades + "nodes/"    // + NODE
	UpgradeDriver  = Upgrades + "driver"    // that replica's name, under its lease
	RebootPermits  = Upgrades + "permits"
	RebootLock     = Updates + "lock"
)

// Backups and notifications.
const (
	Backups       = Groups + "backups" // without the credentials, which BackupsAccess adds
	BackupsAccess = Secrets + "backups"
	SavedRecords  = Secrets + "saved/" // + NODE: how that replica has last saved the cluster
	Recovery      = Root + "recovery"  // which saved cluster this one came from
	Replaced      = Root + "replaced"  // when another cluster has taken this one's place

	NotificationSettings = Notifications + "settings"
	NotifiedProblems     = Notifications + "sent"
	NotifiedUpdates      = Notifications + "updates"
	NotificationTests    = Notifications + "tests/" // + ID, under the lease of the command that waits for it
	NoAlerts             = Root + "no-alerts"       // exists while the owner has neither set up notifications nor declined them
)

// Kubernetes.
const (
	// KubernetesKeys is kube-apiserver's --etcd-prefix. Its default, /registry/, is not reserved, because applications may use it.
	KubernetesKeys     = Root + "kubernetes/"
	KubernetesSpec     = KubernetesSetup + "spec"
	KubernetesProgress = KubernetesSetup + "progress"
	KubernetesLock     = KubernetesSetup + "lock/"    // + LEASE: the mutex under which control-plane nodes change
	KubernetesReports  = KubernetesSetup + "reports/" // + NODE
	KubernetesAgents   = KubernetesSetup + "agents/"  // + NODE: an empty key, under a lease
)
