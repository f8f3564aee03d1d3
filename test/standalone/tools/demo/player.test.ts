import { expect, it, vi } from 'vitest';
import type { Board } from '../../../../demo/board.ts';
import { ManualControls } from '../../../../demo/manual-controls.ts';
import type { WorkerStep } from '../../../../demo/fault-scheduler.ts';

const board = {
  workers: [
    { name: 'worker-1', state: 'running' },
    { name: 'worker-2', state: 'frozen' },
  ],
  orders: { turns: 0, servers: [{ name: 'lock-server-1', state: 'running' }] },
} as unknown as Board;

function moment(worker: string, kind: 'open' | 'read'): WorkerStep {
  return { worker, kind, resource: 'account', accepted: true };
}

it("a demo button injects its fault between a worker's read and write, but does not wait if the worker is frozen", () => {
  const stage = { kill: vi.fn(), freeze: vi.fn(), thaw: vi.fn(), killServer: vi.fn() };
  const player = new ManualControls({ ...stage, canFreeze: true, board: () => board });
  expect(player.press('freeze worker-9')).toBeUndefined();
  expect(player.begun.aborted).toBe(false);
  player.press('freeze worker-1');
  expect(player.begun.aborted).toBe(true);
  for (const one of [moment('worker-3', 'read'), moment('worker-1', 'open')]) player.at(one);
  expect(stage.freeze).not.toHaveBeenCalled();
  player.at(moment('worker-1', 'read'));
  player.at(moment('worker-1', 'read'));
  expect(stage.freeze.mock.calls).toEqual([['worker-1']]);
  player.press('thaw worker-2');
  expect(stage.thaw.mock.calls).toEqual([['worker-2']]);
  player.press('kill worker-2');
  expect(stage.kill.mock.calls).toEqual([['worker-2']]);
  player.press('kill lock-server-1');
  expect(stage.killServer.mock.calls).toEqual([['lock-server-1']]);
});
