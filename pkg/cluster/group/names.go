package group

// HelperVerb is the hidden verb of nodectl that runs Serve.
const HelperVerb = "group-trial"
