"""PyTorch Lightning saves its state before the time limit, and requeues its job."""
import lab
from support import harness

# The first attempt never ends by itself. The second one stops after one more step.
TRAINING = """
import os, time
import lightning, torch

class Model(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layer = torch.nn.Linear(1, 1)

    def on_train_start(self):
        with open("starts", "a") as starts:
            print(os.environ.get("SLURM_RESTART_COUNT"), self.global_step > 0, file=starts)

    def training_step(self, batch):
        time.sleep(0.1)
        self.trainer.should_stop = "SLURM_RESTART_COUNT" in os.environ
        return self.layer(batch).sum()

    def configure_optimizers(self):
        return torch.optim.SGD(self.parameters(), lr=0.001)

trainer = lightning.Trainer(max_epochs=-1, logger=False, enable_progress_bar=False)
trainer.fit(Model(), torch.utils.data.DataLoader(torch.ones(4, 1)))
"""


class LightningTest(lab.EngineTest):
    def test_a_training_continues_from_its_checkpoint(self):
        (self.folder / "train.py").write_text(TRAINING)
        job = lab.output("sbatch", "--parsable", "--time=1", "--signal=SIGUSR1@20", "--output=log",
                         "--open-mode=append", "--wrap=srun python train.py")
        lab.until(lambda: list(self.folder.glob("hpc_ckpt_*.ckpt")), "the checkpoint")
        self.assert_ends(job, "COMPLETED", 0)
        self.assertEqual((self.folder / "starts").read_text(), "None False\n1 True\n",
                         (self.folder / "log").read_text())


if __name__ == "__main__":
    harness.main()
