/** Without a dot or port, Docker would push to Docker Hub, and Helm to that host. */
const HOST = /^(localhost|[a-z\d-]+(?=[.:]))(\.[a-z\d-]+)*(:\d+)?$/;
/** The grammar of the OCI distribution specification. */
const PATH_COMPONENT = /^[a-z\d]+(([._]|__|-+)[a-z\d]+)*$/;
const MAX_NAME_LENGTH = 255;
const DOCKER_HUB = /(^|\.)(docker\.io|hub\.docker\.com)$/;
/** The path that these registries require before the name of an image. */
const REQUIRED_PATHS = [
  [/^(ghcr|quay)\.io$/, ['OWNER']],
  [/(^|\.)gcr\.io$/, ['PROJECT']],
  [/-docker\.pkg\.dev$/, ['PROJECT', 'REPOSITORY']],
  [/^registry\.gitlab\.com$/, ['GROUP', 'PROJECT']],
  [/^public\.ecr\.aws$/, ['ALIAS']],
] as const;

/** Explains why a release cannot be pushed to this value of `--registry`. Sends no request. */
export function registryProblem(registry: string): string | undefined {
  const [host = '', ...path] = registry.split('/');
  const url = HOST.test(host) ? URL.parse(`https://${host}`) : null;
  if (url === null || !path.every((component) => PATH_COMPONENT.test(component))) {
    return `--registry must be a host with an optional path in lower case, such as registry.example.com/team, and is "${registry}"`;
  }
  const chart = `${registry}/charts/leasehold`;
  if (chart.length > MAX_NAME_LENGTH) {
    return `--registry is too long: ${chart} exceeds ${MAX_NAME_LENGTH} characters`;
  }
  if (DOCKER_HUB.test(url.hostname)) {
    return 'Docker Hub has no nested repositories, so it cannot store the chart at OWNER/charts/leasehold: use another registry, such as ghcr.io/OWNER';
  }
  const [, required = []] = REQUIRED_PATHS.find(([hosts]) => hosts.test(url.hostname)) ?? [];
  if (path.length >= required.length) return undefined;
  return `--registry needs a longer path on this host: ${[host, ...required].join('/')}`;
}
