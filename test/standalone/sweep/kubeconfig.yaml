# The sweep replaces all connections, so nothing listens at this address.
current-context: sweep
contexts: [{ name: sweep, context: { cluster: sweep, user: sweep } }]
clusters: [{ name: sweep, cluster: { server: 'http://127.0.0.1:1' } }]
users: [{ name: sweep, user: {} }]
