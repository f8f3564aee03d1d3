/** signal-exit 3 ships no type declarations. */
declare module 'signal-exit-3' {
  export default function onExit(callback: () => void): () => void;
}
