/**
 * Returns an environment in which Helm uses this kubeconfig. Removes variables such as HELM_KUBEAPISERVER, because they
 * would override the kubeconfig.
 */
export function helmEnvironment(kubeconfig: string): NodeJS.ProcessEnv {
  const inherited = Object.entries(process.env).filter(([name]) => !name.startsWith('HELM_'));
  return { ...Object.fromEntries(inherited), KUBECONFIG: kubeconfig };
}

/** Helm's flags that make the chart use an image, given as REPOSITORY:TAG. */
export function imageFlags(image: string): string[] {
  const [, repository = '', tag = ''] = /^(.+):([^:/]+)$/.exec(image) ?? [];
  // With --set, Helm would parse a tag of digits as a number.
  return ['--set-string', `image.repository=${repository},image.tag=${tag}`];
}
