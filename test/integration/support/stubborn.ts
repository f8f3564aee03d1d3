/** A shell script that starts a child process and prints its own and the child's pid. Both processes ignore SIGTERM. */
export const STUBBORN =
  'trap "" TERM; sh -c \'while :; do sleep 0.05; done\' & echo "pid $$ $!"; while :; do sleep 0.05; done';
